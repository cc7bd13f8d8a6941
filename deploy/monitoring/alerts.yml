# Alert rules for Prometheus. They expect the job `rehome` and the label `own_site` of
# prometheus.yml. `page` is worth waking somebody; `warning` can wait for the morning. The pages
# that are named here are in docs/operating/.
groups:
  - name: rehome-sites
    rules:
      - alert: RehomeProcessDown
        expr: up{job="rehome"} == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: A dead process sends no metric, so no other rule of it can fire.
      - alert: RehomeCondition
        expr: max by (condition, level, site, title) (rehome_condition{own_rule="false"})
        for: 1m
        labels: {severity: '{{ if eq $labels.level "alarm" }}page{{ else }}warning{{ end }}'}
        annotations:
          summary: '{{ $labels.title }}'
          description: The console and `rehome watch` say more.
      - alert: RehomeSiteDead
        expr: rehome_site_health{state="dead"} == 1
        labels: {severity: page}
        annotations:
          summary: Site {{ $labels.site }} is dead
          description: '`rehome sites --admin http://{{ $labels.instance }}` says what to do.'
      - alert: RehomeSiteSuspected
        expr: rehome_site_health{state="suspected"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Some observers miss site {{ $labels.site }}
          description: >-
            A link is cut, or a part of the site is gone. `rehome sites --admin http://{{
            $labels.instance }}` says who misses it.
      - alert: RehomePeerAway
        expr: rehome_peer_alive == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} does not hear site {{ $labels.site }}'
          description: Calls are not copied between these sites.
      - alert: RehomeCallsAtRisk
        expr: rehome_at_risk_oldest_seconds > 5 unless on (own_site, site) rehome_peer_alive == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: Calls do not reach site {{ $labels.site }}, although it answers
          description: >-
            They would be lost with this site. `rehome calls --marked --admin http://{{
            $labels.instance }}` lists them.
      - alert: RehomeUnprotected
        expr: >-
          rehome_unprotected{reason!="refill"} == 1
          and ignoring (reason) rehome_unprotected_seconds > 15
        labels: {severity: page}
        annotations:
          summary: 'Calls of {{ $labels.instance }} go on unprotected: {{ $labels.reason }}'
          description: >-
            The death of this site would lose some. `rehome status --admin http://{{
            $labels.instance }}` says why, and since when.
      - alert: RehomeProtectionIncomplete
        expr: rehome_unprotected{reason="refill"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Some calls of {{ $labels.instance }} are unprotected: {{ $labels.reason }}'
          description: A refill of the backup site has not ended.
      - alert: RehomeProtectionLapses
        expr: increase(rehome_protection_lapses_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} loses its protection again and again'
          description: The backup site restarts or stands still, the link is cut or slow, or the disk of the backup site is slow.
      - alert: RehomeProtectionDiffers
        expr: count by (own_site) (count by (own_site, level) (rehome_protection_level)) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The processes of site {{ $labels.own_site }} differ in `sites.protection`
          description: Each engine follows its own file.
      - alert: RehomeTakeoverWouldNotFit
        expr: rehome_takeover_fits == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Site {{ $labels.by }} could not carry the load of site {{ $labels.home }}
          description: >-
            `rehome sites --admin http://{{ $labels.instance }}` says what it is short of.
      - alert: RehomeNotServing
        expr: rehome_serving == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} takes no traffic'
          description: >-
            Its site cannot fetch its calls from the other sites, or it is a member of no view.
      - alert: RehomeEngineDown
        expr: rehome_edge_engine_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            The edge cannot reach engine {{ $labels.engine }} of site {{ $labels.site }}
          description: The other engines do its work.
      - alert: RehomeQueueAway
        expr: rehome_queue_away == 1
        for: 15s
        labels: {severity: page}
        annotations:
          summary: The queue of {{ $labels.instance }} cannot be used
          description: Copies of other sites are kept in memory only, or refused. See queue.md.
      - alert: RehomeQueueDamaged
        expr: increase(rehome_queue_damaged_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: The queue file of {{ $labels.instance }} was damaged
          description: '`rehome status --admin http://{{ $labels.instance }}` says what it cost.'
      - alert: RehomeInboxGrows
        expr: rehome_inbox_batches > 100 and deriv(rehome_inbox_batches[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not keep up with the calls of other sites'
          description: Its engines are too busy, or its replicas have no room.
      - alert: RehomeCertificateEnds
        expr: >-
          rehome_certificate_ends_in_seconds < 14 * 86400 or
          rehome_listener_certificate_ends_in_seconds < 14 * 86400
          unless rehome_listener_certificate_ends_in_seconds
          > clamp_min(rehome_listener_certificate_life_seconds / 4, 86400)
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: See certificates.md and transports.md.
  - name: rehome-calls
    rules:
      - alert: RehomeCallsFail
        expr: >-
          sum by (own_site) (rate(rehome_call_answers_total{status=~"408|5.."}[5m])) > 0.05 * sum by
          (own_site) (rate(rehome_call_answers_total[5m])) and sum by (own_site)
          (increase(rehome_call_answers_total[5m])) >= 20
        for: 5m
        labels: {severity: page}
        annotations:
          summary: More than 5 % of the calls at site {{ $labels.own_site }} get 408 or 5xx
          description: Look at next hops, trunks and applications.
      - alert: RehomeSetUpSlow
        expr: >-
          histogram_quantile(0.5, sum by (own_site, le)
          (rate(rehome_call_set_up_seconds_bucket[5m]))) > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Half of the callers at site {{ $labels.own_site }} wait more than 5 s for a first
            response
          description: Look at next hops and applications.
      - alert: RehomeOverload
        expr: increase(rehome_events_total{name="engine_refused_overload"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} refuses new calls for lack of room'
          description: See limits.md.
      - alert: RehomeDefect
        expr: >-
          increase(rehome_events_total{name=~"engine_panics|engine_undecodable|gate_batches_poison|engine_batches_poison"}[10m])
          > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} counts {{ $labels.name }}'
          description: This is a defect, or versions do not work together. See poison.md.
      - alert: RehomeNeedsNewer
        expr: increase(rehome_events_total{name="engine_needs_newer"}[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} gets calls that only a newer version can read'
          description: Upgrade the engines.
      - alert: RehomeQuarantine
        expr: rehome_quarantined_calls > 0
        labels: {severity: warning}
        annotations:
          summary: Calls are in quarantine at {{ $labels.instance }}
          description: '`rehome quarantine list --admin http://{{ $labels.instance }}` lists them.'
      - alert: RehomeAccountingFails
        expr: >-
          increase(rehome_events_total{name=~"accounting_failures|accounting_dropped"}[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot write down calls that ended'
          description: Look at its disk.
      - alert: RehomeRecordsNotSaved
        expr: >-
          increase(rehome_events_total{name="replica_disk_failed"}[10m]) > 0
          or increase(rehome_events_total{name="replica_disk_dropped"}[10m]) > 0
          or (min_over_time(rehome_unsaved[5m]) > 0
          and on (instance) increase(rehome_events_total{name="replica_disk_saved"}[5m]) == 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot save registrations, subscriptions and resources'
          description: Look at its disk.
      - alert: RehomeCdrsNotCopied
        expr: >-
          increase(rehome_events_total{name=~"replica_cdrs_dropped|engine_cdr_copies_ignored"}[10m])
          > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has given up copies of CDRs'
          description: Save the CDR files of the site that made them.
      - alert: RehomeRegistrationsNotKept
        expr: increase(rehome_events_total{name="keep_file_failed"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot write its file of registrations'
          description: Look at its disk.
      - alert: RehomeNextHopDown
        expr: rehome_next_hop_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The next hop {{ $labels.hop }} takes no calls
          description: Calls go to the others of its group.
      - alert: RehomeTrunkNotRegistered
        expr: rehome_trunk_registered == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The trunk {{ $labels.trunk }} is not registered
          description: >-
            Its carrier cannot deliver calls. `rehome status --admin http://{{ $labels.instance }}`
            says why.
      - alert: RehomeOutsideCallsSurge
        expr: >-
          sum by (tenant) (increase(rehome_outside_calls_total[1h])) > 100
          unless sum by (tenant) (increase(rehome_outside_calls_total[1h]))
          <= 5 * sum by (tenant) (increase(rehome_outside_calls_total[1h] offset 1w))
        labels: {severity: warning}
        annotations:
          summary: Unusually many outside calls of {{ or $labels.tenant "the operator" }}
          description: '`rehome cdrs` shows who pays for them.'
      - alert: RehomeRelayDown
        expr: rehome_relay_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The relay {{ $labels.relay }} does not answer
          description: Its calls have moved to the others.
      - alert: RehomeApplicationFails
        expr: increase(rehome_application_errors_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            The application {{ $labels.application }} has errors of the kind {{ $labels.kind }}
          description: See applications.md.
      - alert: RehomeServiceSilent
        expr: rehome_port_silent == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.url }} of {{ $labels.name }} gives no reply'
          description: The log of {{ $labels.instance }} says why.
      - alert: RehomeServiceUnknown
        expr: increase(rehome_events_total{name="ports_unknown"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Calls ask a service that {{ $labels.instance }} lacks
          description: Add its section to the configuration of that engine.
      - alert: RehomeUsersStale
        expr: rehome_directory_age_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Changes of users do not reach {{ $labels.instance }}
          description: '`rehome status --admin http://{{ $labels.instance }}` says why.'
  - name: rehome-storage
    rules:
      - alert: RehomeDatabaseAway
        expr: rehome_database_away == 1
        for: 15s
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot use its database'
          description: Messages of the calls that are in it fail.
      - alert: RehomeRecordingsAtRisk
        expr: rehome_storage_at_risk > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Recordings of {{ $labels.instance }} do not reach the mirror
          description: See storage.md.
      - alert: RehomeRecordingsLost
        expr: increase(rehome_storage_full_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} has no room for recordings'
          description: See storage.md.
      - alert: RehomeReplicasShort
        expr: rehome_redundancy_short_seconds > 60
        labels: {severity: warning}
        annotations:
          summary: The partition of {{ $labels.instance }} has too few replicas
          description: >-
            Start the missing state process. `rehome partitions --admin http://{{ $labels.instance
            }}` shows the views.
      - alert: RehomeCoordinationAway
        expr: rehome_coordination_away == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot use etcd'
          description: Calls go on, but a primary that dies cannot be replaced.
      - alert: RehomeTierConflict
        expr: rehome_tier_conflicts > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The configurations of two state processes do not fit
          description: '`rehome status --admin http://{{ $labels.instance }}` says which.'
  - name: rehome-processes
    rules:
      - alert: RehomeProcessBusy
        expr: >-
          (rate(rehome_events_total{name="busiest_thread_ms"}[5m]) / 1000
          or on (instance) rate(process_cpu_seconds_total{job="rehome"}[5m])) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses most of a core'
          description: Raise `limits.threads`, or add engines or partitions.
      - alert: RehomeFilesShort
        expr: process_open_fds{job="rehome"} > 0.8 * process_max_fds{job="rehome"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has used most of its open files'
          description: Raise `LimitNOFILE=`.
      - alert: RehomeCaptureLoses
        expr: increase(rehome_events_total{name=~"capture_dropped|capture_failed"}[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not get all SIP messages to its collector'
          description: Calls are not affected. The log says why.
