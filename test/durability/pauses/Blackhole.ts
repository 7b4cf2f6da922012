/**
 * Drops the packets of chosen loopback ports, as if their host had lost power. Unlike a cut `Link`, such a port accepts
 * no connection either. It needs root, and a network namespace of its own.
 */
import { run } from "../../deploy/kubernetes/Programs.ts"

/**
 * Adds the routing table 7, which leads to a device without a receiver, and lets rules precede the local table. The device
 * has an address, because librdkafka resolves no IPv4 name on a host without one.
 */
export const startBlackhole = (): Promise<unknown> =>
  run(
    "sh -ec",
    `ip link set lo up; ip link add void type veth peer name void-end; ip link set void arp off up; ip link set void-end up
    echo 1 > /proc/sys/net/ipv4/conf/void/route_localnet; ip route add default dev void src 127.0.0.1 table 7
    ip address add 192.0.2.1/32 dev void; ip rule add pref 100 table local; ip rule del pref 0`
  )

export const dropPort = (port: number): Promise<unknown> =>
  run("sh -ec", "for end in sport dport; do ip rule add pref 10 ipproto tcp $end $0 table 7; done", String(port))
