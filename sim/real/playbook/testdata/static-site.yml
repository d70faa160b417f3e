# A site without serf_units, whose units and load balancer are set up by hand.
serf:
  hosts:
    lb1:
  vars:
    serf_package: bin/serf_*_amd64.deb
    serf_network: 10.0.0.0/24
    serf_seeds: [10.0.0.2, 10.0.0.3]
  children:
    web:
      hosts:
        web1:
        web2:
      vars:
        serf_tags: {role: web, port_http: 80}
        serf_settings:
          checks: [http=/healthz]
          allowed_signers_file: /etc/serf/allowed_signers
          release_file: /var/lib/serf/releases.json
          event_handlers:
            - release:http=timeout -k 2 600 flock -o /var/lib/serf/http.lock /usr/lib/serf/install-archive http
        serf_files:
          - dest: /etc/serf/allowed_signers
            owner: root
            mode: "0644"
            src: allowed_signers
          - dest: /etc/serf/apps/http.conf
            owner: root
            mode: "0600"
            content: |
              ARCHIVE=https://releases.example.com/{version}.tar.gz
              FILE=index.html
              FOLDER=/srv
              UNIT=nginx
          - dest: /etc/systemd/system/serf.service.d/root.conf
            owner: root
            mode: "0644"
            content: |
              [Service]
              User=root
              Group=root
