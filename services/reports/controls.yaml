# Maps evidence to the controls that it can support. Evidence is a rule of findings, or one of `uptime`, `backups`,
# `access` and `audit-chain`. The numbers are those of the Trust Services Criteria (2017), 45 CFR part 164 and
# Regulation (EU) 2016/679. The mapping is model-labelled: no auditor has reviewed it.
- title: Authentication and accounts
  evidence: [access]
  controls:
    SOC 2: [CC6.1, CC6.2]
    HIPAA: [164.308(a)(4), 164.312(d)]
    GDPR: [Art. 32(1)(b)]
- title: Permissions
  evidence: [rbac-public, rbac-wildcard, rbac-secrets, rbac-exec, rbac-escalation, rbac-namespace]
  controls:
    SOC 2: [CC6.3]
    HIPAA: [164.308(a)(4), 164.312(a)(1)]
    GDPR: [Art. 32(1)(b)]
- title: Network exposure
  evidence: [cloud-open-admin-port, cloud-open-database-port, network-policy-ingress, network-policy-egress]
  controls:
    SOC 2: [CC6.6]
    HIPAA: [164.312(a)(1)]
    GDPR: [Art. 32(1)(b)]
- title: Hardening
  evidence: [pod-security-baseline, pod-security-restricted, cloud-imdsv1]
  controls:
    SOC 2: [CC7.1]
    HIPAA: [164.308(a)(1)(ii)(B)]
    GDPR: [Art. 32(1)(b)]
- title: Encryption at rest
  evidence: [cloud-unencrypted-storage]
  controls:
    SOC 2: [CC6.1]
    HIPAA: [164.312(a)(2)(iv)]
    GDPR: [Art. 32(1)(a)]
- title: Encryption in transit
  evidence: [tls-old-protocol, tls-weak-key, tls-weak-signature]
  controls:
    SOC 2: [CC6.7]
    HIPAA: [164.312(e)(1)]
    GDPR: [Art. 32(1)(a)]
- title: Vulnerabilities and updates
  evidence: [vulnerability-critical, vulnerability-high, host-security-updates, host-reboot-required]
  controls:
    SOC 2: [CC7.1]
    HIPAA: [164.308(a)(1)(ii)(B), 164.308(a)(5)(ii)(B)]
    GDPR: [Art. 32(1)(d)]
- title: Unmanaged changes
  evidence: [drift-missing, drift-changed, drift-unmanaged]
  controls:
    SOC 2: [CC8.1]
    HIPAA: [164.308(a)(8)]
    GDPR: [Art. 32(1)(d)]
- title: Audit log
  evidence: [audit-chain]
  controls:
    SOC 2: [CC7.2]
    HIPAA: [164.312(b)]
    GDPR: [Art. 5(2)]
- title: Availability
  evidence: [uptime]
  controls:
    SOC 2: [A1.1]
    HIPAA: [164.306(a)(1)]
    GDPR: [Art. 32(1)(b)]
- title: Backups
  evidence: [cloud-database-backups, backups]
  controls:
    SOC 2: [A1.2]
    HIPAA: [164.308(a)(7)(ii)(A)]
    GDPR: [Art. 32(1)(c)]
