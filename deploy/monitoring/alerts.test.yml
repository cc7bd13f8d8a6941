# What the rules that combine several series do: `promtool test rules alerts.test.yml`.
rule_files:
  - alerts.yml
evaluation_interval: 15s

tests:
  - name: calls at risk are an alarm of their own only while the other site answers
    interval: 1m
    input_series:
      - series: rehome_at_risk_oldest_seconds{instance="state:8080", own_site="2", site="1"}
        values: 60x10
      - series: rehome_peer_alive{instance="gatekeeper:8080", own_site="2", site="1"}
        values: 0x4 1x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="RehomePeerAway"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{alertname="RehomeCallsAtRisk"}', value: 1}]

  - name: a link that stays unprotected pages, but neither a start nor a refill does
    interval: 1m
    input_series:
      - {series: 'rehome_unprotected{instance="slow", reason="slow"}', values: 1x2}
      - {series: 'rehome_unprotected_seconds{instance="slow"}', values: 0+60x2}
      - {series: 'rehome_unprotected{instance="new", reason="away"}', values: _ _ 1}
      - {series: 'rehome_unprotected_seconds{instance="new"}', values: _ _ 4}
      - {series: 'rehome_unprotected{instance="refilling", reason="refill"}', values: 1x2}
      - {series: 'rehome_unprotected_seconds{instance="refilling"}', values: 0+60x2}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="RehomeUnprotected", instance="slow"}', value: 1}]

  - name: many outside calls are a surge, where there were none a week ago
    interval: 30m
    input_series:
      - {series: 'rehome_outside_calls_total{tenant="robbed"}', values: 200+200x4}
      - {series: 'rehome_outside_calls_total{tenant="small"}', values: 9+9x4}
    promql_expr_test:
      - expr: count by (alertname, tenant) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{labels: '{alertname="RehomeOutsideCallsSurge", tenant="robbed"}', value: 1}]

  - name: failures count, but neither busy callees nor the few calls of a quiet site
    interval: 1m
    input_series:
      - {series: 'rehome_call_answers_total{own_site="1", status="200"}', values: 0+90x15}
      - {series: 'rehome_call_answers_total{own_site="1", status="503"}', values: 0+10x15}
      - {series: 'rehome_call_answers_total{own_site="2", status="200"}', values: 0+50x15}
      - {series: 'rehome_call_answers_total{own_site="2", status="486"}', values: 0+50x15}
      - {series: 'rehome_call_answers_total{own_site="3", status="408"}', values: 0+1x15}
    promql_expr_test:
      - expr: count by (alertname, own_site) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: [{labels: '{alertname="RehomeCallsFail", own_site="1"}', value: 1}]

  - name: a takeover that would not fit is told after five minutes, with the command
    interval: 1m
    input_series:
      - series: rehome_takeover_fits{instance="10.2.0.1:8080", home="1", by="2"}
        values: 1 0x10
    alert_rule_test:
      - {alertname: RehomeTakeoverWouldNotFit, eval_time: 5m, exp_alerts: []}
      - alertname: RehomeTakeoverWouldNotFit
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, instance: "10.2.0.1:8080", home: "1", by: "2"}
            exp_annotations:
              summary: Site 2 could not carry the load of site 1
              description: >-
                `rehome sites --admin http://10.2.0.1:8080` says what it is short of.

  - name: a condition is told once, however many processes see it, and by one rule
    interval: 1m
    input_series:
      - {series: 'rehome_condition{instance="a", own_rule="false", level="alarm"}', values: 1x3}
      - {series: 'rehome_condition{instance="b", own_rule="false", level="alarm"}', values: 1x3}
      - {series: 'rehome_condition{instance="a", own_rule="true", level="warning"}', values: 1x3}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="RehomeCondition", severity="page"}', value: 1}]
