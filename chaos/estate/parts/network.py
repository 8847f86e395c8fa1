"""Machines as network namespaces, joined by cables that can be cut. Switches run snmpd and lldpd.

monitor ── core ══ floor ── files
           │  │      │
      branch  mail  printer
"""

from pathlib import Path

from ..regions import ip, on
from ..system import Process, component, program, run

NUMBERS = {"monitor": 100, "core": 1, "floor": 2, "files": 11, "printer": 12, "branch": 13, "mail": 14}
ADDRESS = {name: f"192.0.2.{number}" for name, number in NUMBERS.items()}
# The port nearer to the monitor, the other port, and the machines behind that one.
CABLES: list[tuple[str, str, list[str]]] = [
    ("monitor-eth0", "core-eth0", ["floor", "files", "printer", "branch", "mail"]),
    ("core-eth1", "floor-eth0", ["files", "printer"]),
    ("core-eth2", "floor-eth1", ["files", "printer"]),
    ("core-eth3", "branch-eth0", []),
    ("floor-eth2", "files-eth0", []),
    ("floor-eth3", "printer-eth0", []),
    ("core-eth4", "mail-eth0", []),
]
ROUTING = """cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 1 >conf/all/ignore_routes_with_linkdown
echo 0 | tee conf/*/rp_filter"""
# The view hides this machine's CPU, memory and disks, which are not part of the estate.
SNMPD = """view switch included .1
view switch excluded .1.3.6.1.2.1.25
view switch excluded .1.3.6.1.4
rocommunity {community} default -V switch
sysName {name}
master agentx
agentXSocket tcp:127.0.0.1:705
dontLogTCPWrappersConnects yes
"""
# lldpd needs its own user, host name and directory, which exist only in its mount namespace.
LLDPD = """hostname "$0"; mount -t tmpfs none /run; mkdir /run/lldpd
echo _lldpd:x:65534:65534::/:/bin/false >/run/passwd; mount --bind /run/passwd /etc/passwd
echo _lldpd:x:65534: >/run/group; mount --bind /run/group /etc/group
echo "127.0.0.1 $0" >/run/hosts; mount --bind /run/hosts /etc/hosts
printf "configure %s\\n" "system hostname $0" "lldp tx-interval 2" >/run/lldpd.conf
exec "$@" -d -x -X tcp:127.0.0.1:705 -O /run/lldpd.conf"""


def set_links(state: str, *ports: str) -> None:
    run("ip", "-n", "cables", "-batch", "-", stdin="".join(f"link set {port} {state}\n" for port in ports))


def build() -> None:
    for name in {"cables", *ADDRESS} - {"monitor"}:
        run("ip", "netns", "add", name)
    for name, address in ADDRESS.items():
        ip(name, "link set lo up")
        ip(name, f"address replace {address}/32 dev lo")
        run(*on(name), "sh", "-ec", ROUTING)
    for number, (near, far, behind) in enumerate(CABLES):
        # With a bridge between them, both ports can lose their link while they are enabled. Bit 14 forwards LLDP.
        ip("cables", f"link add cable{number} up type bridge group_fwd_mask 0x4000")
        (upper, down_port), (lower, up_port) = ends = near.split("-"), far.split("-")
        for name, port in ends:
            ip("cables", f"link add {name}-{port} master cable{number} up type veth peer name {port} netns {name}")
            ip(name, f"link set {port} up")
        for name in [lower, *behind]:
            ip(upper, f"route append {ADDRESS[name]} via {ADDRESS[lower]} dev {down_port} onlink")
            # Without its link, a switch drops packets instead of sending them back.
            ip(upper, f"route replace blackhole {ADDRESS[name]} metric 100")
        ip(lower, f"route append default via {ADDRESS[upper]} dev {up_port} onlink")


def start_switch(name: str, community: str) -> Process:
    """Starts the agents of a switch, and returns its snmpd."""
    snmpd, lldpd = component("snmpd"), component("lldpd")
    Path(f"{name}.conf").write_text(SNMPD.format(name=name, community=community))
    prefix = [*on(name), "env", "MIBS=", f"SNMP_PERSISTENT_DIR={Path(name).resolve()}"]
    options = f"-f -Le -C -I -smux -c {name}.conf udp:{ADDRESS[name]}:161"
    agent = Process(f"{name}-snmpd", *prefix, *program(snmpd, "snmpd"), *options.split())
    agent.wait_for("NET-SNMP version")
    private = ["unshare", "--mount", "--uts", "sh", "-ec", LLDPD, name]
    Process(f"{name}-lldpd", *prefix, *private, *program(lldpd, "lldpd"), "-L", lldpd / "bin/lldpcli")
    return agent
