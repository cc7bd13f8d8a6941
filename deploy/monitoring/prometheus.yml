# Scrapes the processes of docs/operating/examples/. Name the `admin.listen` of each of yours.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: rehome
    # The token of `admin.look_token_file`, or the `look.token` of a deployment's host. In place of
    # the token itself, `credentials_file` can name a file that holds it.
    authorization: {credentials: PUT-THE-TOKEN-HERE}
    # With `[tls]`:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/rehome-ca.pem}
    static_configs:
      # Give all processes of a site its number as `own_site`. In Rehome's own metrics, the label
      # `site` names the site that a number is about.
      - targets: ["127.0.1.1:8080"]
        labels: {own_site: "1"}
      - targets: ["127.0.2.1:8080"]
        labels: {own_site: "2"}
      # Balancers and witnesses belong to no site.
      - targets: ["127.0.9.1:8080", "127.0.5.1:8080"]
