# Site 1 of two. Its pod drains: before it ends, its calls move to site 2, and they come home when
# the next pod serves. This has not been tried on a cluster. Change the addresses, and for site 2
# exchange the numbers 1 and 2. The balancer (192.0.2.9) runs outside both sites. Before a planned
# restart, send new calls to site 2 with `rehome route set`, or the pod waits out its whole period.
#
#   kubectl label node MACHINE rehome=site1
#   kubectl create secret generic rehome --from-file=secret.hex --from-file=ca.pem \
#     --from-file=site1.pem --from-file=site1.key   # see docs/operating/certificates.md
#   kubectl apply --filename site.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: site1
data:
  rehome.toml: |
    site = { id = 1, data_dir = "/var/lib/rehome/data", secret_file = "/etc/rehome/secret.hex" }
    admin = { listen = "127.0.0.1:8080" }
    admission = { peers_only = true }
    peer = [{ name = "carrier", address = "198.51.100.7" }]
    b2bua = { next_hop = "198.51.100.8:5060" }

    [tls]
    cert_file = "/etc/rehome/site1.pem"
    key_file = "/etc/rehome/site1.key"
    ca_file = "/etc/rehome/ca.pem"

    [sip]
    advertise = "192.0.2.9:5060"
    edge = { listen = "192.0.2.1:6060", balancers = ["192.0.2.9:6060"] }

    [sites]
    listen = "192.0.2.1:9100"
    backup_to = 2
    protection = "acknowledged"
    peer = [{ id = 2, address = "192.0.2.2:9100" }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: site1
spec:
  # One process at a time may use a data_dir, and its start count must never go back.
  replicas: 1
  serviceName: site1
  selector:
    matchLabels: {app.kubernetes.io/name: rehome, app.kubernetes.io/instance: site1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: rehome, app.kubernetes.io/instance: site1}
    spec:
      # SIP names addresses in its messages, and a Service would stop forwarding to a pod that
      # drains. So the pod has the address of one machine, which has this label.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      nodeSelector: {rehome: site1}
      # It bounds the evacuation, which also waits 32 s for calls that have ended.
      terminationGracePeriodSeconds: 120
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
          lifecycle:
            preStop:
              exec:
                command: [rehome, evacuate, --from=1, --to=2, --wait]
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
              - configMap: {name: site1}
              - secret: {name: rehome}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Events may take 4 GiB and the queue 1 GiB. With [storage], add its `bytes_max`.
          requests: {storage: 8Gi}
