# The rules of security findings. A released id never changes, because exceptions and alerts refer to it.
#
# `checks` lists the kinds of check or source that always cover the rule. Until one of them has reported, the rule is
# "not assessed" for it.

# Kubernetes
- id: pod-security-baseline
  title: A workload violates the baseline Pod Security Standard
  severity: high
  checks: [kubernetes]
  fix: Remove these settings from the pod template. If it needs them, add an exception.
- id: pod-security-restricted
  title: A workload violates the restricted Pod Security Standard
  severity: medium
  checks: [kubernetes]
  fix: Run as a non-root user with the seccomp profile `RuntimeDefault`, forbid privilege escalation, drop `ALL` capabilities, and mount storage through claims.
- id: network-policy-ingress
  title: No NetworkPolicy restricts a workload's incoming traffic
  severity: medium
  checks: [kubernetes]
  fix: Select its pods with a NetworkPolicy of the type `Ingress` that allows only its clients.
- id: network-policy-egress
  title: No NetworkPolicy restricts a workload's outgoing traffic
  severity: low
  checks: [kubernetes]
  fix: Select its pods with a NetworkPolicy of the type `Egress` that allows only DNS and its dependencies.
- id: rbac-public
  title: Everyone has a dangerous Kubernetes permission
  severity: critical
  checks: [kubernetes]
  fix: Remove this subject from the binding, and name those who need the role.
- id: rbac-wildcard
  title: A subject has full access to the cluster
  severity: high
  checks: [kubernetes]
  fix: Bind a role that lists only the verbs and resources that it needs.
- id: rbac-secrets
  title: A subject can read every Secret
  severity: high
  checks: [kubernetes]
  fix: Use a RoleBinding in each namespace that it needs, and name the Secrets in `resourceNames`.
- id: rbac-exec
  title: A subject can run commands in every pod
  severity: high
  checks: [kubernetes]
  fix: Grant `pods/exec` per namespace. For monitoring, replace `nodes/proxy` with `nodes/metrics` and `nodes/stats`.
- id: rbac-escalation
  title: A subject can gain further Kubernetes permissions
  severity: high
  checks: [kubernetes]
  fix: Remove these verbs from the role, or limit them to harmless objects with `resourceNames`.
- id: rbac-namespace
  title: A subject has dangerous permissions in a namespace
  severity: medium
  checks: [kubernetes]
  fix: Bind a narrower role, such as `view`. Add an exception for the namespace's administrators.

# Clouds
- id: cloud-open-admin-port
  title: An administration port is open to the internet
  severity: high
  checks: [aws, azure, google]
  fix: >-
    Limit the firewall rule to your own address ranges, or remove the public address and connect through Session
    Manager, Azure Bastion or Identity-Aware Proxy.
- id: cloud-open-database-port
  title: A database port is open to the internet
  severity: critical
  checks: [aws, azure, google]
  fix: Limit the firewall rule to the addresses of the database's clients, or remove the public address.
- id: cloud-unencrypted-storage
  title: A volume or database is not encrypted at rest
  severity: medium
  checks: [aws, azure, google]
  fix: >-
    Replace it with one restored from an encrypted copy of its snapshot. For new volumes, run
    `aws ec2 enable-ebs-encryption-by-default` in each region.
- id: cloud-imdsv1
  title: An EC2 instance accepts IMDSv1
  severity: medium
  checks: [aws]
  fix: >-
    Once its CloudWatch metric MetadataNoToken is 0, run
    `aws ec2 modify-instance-metadata-options --instance-id ID --http-tokens required`, and update its launch template.
- id: cloud-database-backups
  title: A database has no automated backups
  severity: high
  checks: [aws, azure, google]
  fix: Set a backup retention period on RDS, or enable automated backups on Cloud SQL.

# Hosts and TLS
- id: host-security-updates
  title: Security updates are pending
  severity: high
  checks: [host]
  fix: Install them with `apt upgrade` or `dnf upgrade --security`. Release held packages with `apt-mark unhold`.
- id: host-reboot-required
  title: An update needs a reboot
  severity: medium
  checks: [host]
  fix: Reboot the host. Until then it runs the old code.
- id: tls-old-protocol
  title: The server accepts a protocol older than TLS 1.2
  severity: medium
  checks: [tls]
  fix: Turn off TLS 1.1, TLS 1.0 and SSL 3.0, as with `ssl_protocols TLSv1.2 TLSv1.3;` in nginx.
- id: tls-weak-key
  title: A certificate has a weak key
  severity: high
  checks: [tls]
  fix: Issue the certificate again for a new key, with ECDSA P-256 or RSA of at least 2,048 bits.
- id: tls-weak-signature
  title: A certificate is signed with SHA-1 or MD5
  severity: medium
  checks: [tls]
  fix: Issue the certificate again with SHA-256.

# Imports
- id: vulnerability-critical
  title: A running image has critical vulnerabilities
  severity: critical
  fix: Rebuild the image with the fixed versions, scan it, and roll it out.
- id: vulnerability-high
  title: A running image has vulnerabilities of high severity
  severity: high
  fix: Rebuild the image with the fixed versions, scan it, and roll it out.
- id: drift-missing
  title: A resource in an OpenTofu or Terraform state does not exist
  severity: high
  fix: Create it again with `tofu apply`, or remove it from the code. Then import the new state.
- id: drift-changed
  title: A cloud resource differs from its state
  severity: medium
  fix: Revert the change with `tofu apply`, or make it in the code too. Then import the new state.
- id: drift-unmanaged
  title: A cloud resource is in no imported state
  severity: low
  fix: Import the state that manages it, adopt it with `tofu import`, or delete it.
