# One job for each host, because a job has only one token_url. So no host's scrape depends on another host.
global: { scrape_interval: 15s, evaluation_interval: 15s }
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: arctic-site-a
    scheme: https
    tls_config: &tls { ca_file: ca.pem, server_name: arctic-agent }
    static_configs: [{ targets: ["203.0.113.1:8080"], labels: { site: site-a } }]
    oauth2:
      token_url: https://203.0.113.1:8080/v1/oauth/token
      client_id: &client cli_…
      client_secret_file: arctic.secret
      tls_config: *tls

  - job_name: arctic-site-b
    scheme: https
    tls_config: *tls
    static_configs: [{ targets: ["203.0.113.2:8080"], labels: { site: site-b } }]
    oauth2:
      token_url: https://203.0.113.2:8080/v1/oauth/token
      client_id: *client
      client_secret_file: arctic.secret
      tls_config: *tls

  - job_name: arctic-site-c
    scheme: https
    tls_config: *tls
    static_configs: [{ targets: ["203.0.113.3:8080"], labels: { site: site-c } }]
    oauth2:
      token_url: https://203.0.113.3:8080/v1/oauth/token
      client_id: *client
      client_secret_file: arctic.secret
      tls_config: *tls
