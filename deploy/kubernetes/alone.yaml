# One machine. Its pod drains: it refuses new calls, and waits up to five minutes for the others.
# This has not been tried on a cluster. Put the machine's address in place of 192.0.2.10, then:
#
#   kubectl label node MACHINE rehome=office
#   kubectl apply --filename alone.yaml
#   kubectl exec -it office-0 -- rehome users add alice --config /etc/rehome/rehome.toml
apiVersion: v1
kind: ConfigMap
metadata:
  name: office
data:
  rehome.toml: |
    site = { id = 1, data_dir = "/var/lib/rehome/data" }
    sip = { listen = "192.0.2.10:5060", advertise = "192.0.2.10:5060" }
    registrar = { domains = ["192.0.2.10"] }
    users = { file = "/var/lib/rehome/users.toml" }
    limits = { drain_s = 300 }
    admin = { listen = "127.0.0.1:8080" }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: office
spec:
  # One process at a time may use a data_dir, and its start count must never go back.
  replicas: 1
  serviceName: office
  selector:
    matchLabels: {app.kubernetes.io/name: rehome, app.kubernetes.io/instance: office}
  template:
    metadata:
      labels: {app.kubernetes.io/name: rehome, app.kubernetes.io/instance: office}
    spec:
      # SIP names addresses in its messages, and a Service would stop forwarding to a pod that
      # drains. So the pod has the address of one machine, which has this label.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      nodeSelector: {rehome: office}
      # More than `limits.drain_s`.
      terminationGracePeriodSeconds: 315
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 5060
        runAsGroup: 5060
        fsGroup: 5060
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: rehome
          image: rehome:0.5.0  # where you have pushed it
          args: [serve, --config, /etc/rehome/rehome.toml]
          readinessProbe:
            httpGet: {host: 127.0.0.1, port: 8080, path: /v1/health}
          resources:
            requests: {cpu: 500m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: configuration, mountPath: /etc/rehome, readOnly: true}
            - {name: data, mountPath: /var/lib/rehome}
      volumes:
        - name: configuration
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: office}
              - secret: {name: rehome, optional: true}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Events may take 4 GiB and the queue 1 GiB. With [storage], add its `bytes_max`.
          requests: {storage: 8Gi}
