contact_links:
  - name: Security vulnerability
    url: https://github.com/trunkline-edge/trunkline/security/advisories/new
    about: Report it privately.
