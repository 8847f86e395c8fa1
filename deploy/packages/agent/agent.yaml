# The programs, files and sockets that checks may use on this host. Without entries, none is allowed.
# The keys are described in /usr/share/doc/bellwether-agent/agents.md. After a change, run:
#   systemctl reload bellwether-agent
