/**
 * Two network namespaces with a router between them, which limits the bandwidth toward the far one. Delay and loss come
 * from `wirefilter`, because many kernels lack netem. It needs root, and Debian's iproute2, vde-switch and vde-wirefilter.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { existsSync } from "node:fs"
import { join } from "node:path"
import { eventually } from "../support/Until.ts"

export const ADDRESSES = { near: "10.77.1.2", far: "10.77.2.2" } as const

export interface Shape {
  readonly mbit: number
  readonly roundTripMs: number
  readonly lossPercent: number
}

type Side = "near" | "router" | "far"

/** The calling process must have a network namespace of its own, which becomes the near side. */
export class ThinLink {
  readonly #children: Array<ChildProcess> = []

  #nameOf(side: Side): string {
    return `chronik-${process.pid}-${side}`
  }

  #run(side: Side, command: string): string {
    return execFileSync("ip", ["netns", "exec", this.#nameOf(side), "sh", "-ec", command], { encoding: "utf8" })
  }

  /** Starts a program that ends with the link. */
  spawn(side: Side, ...command: ReadonlyArray<string>): ChildProcess {
    const child = spawn("ip", ["netns", "exec", this.#nameOf(side), ...command])
    this.#children.push(child)
    return child
  }

  async open({ mbit, roundTripMs, lossPercent }: Shape, directory: string): Promise<void> {
    execFileSync("ip", ["netns", "attach", this.#nameOf("near"), String(process.pid)])
    for (const side of ["router", "far"] as const) execFileSync("ip", ["netns", "add", this.#nameOf(side)])
    this.#run("router", `ip link add inner type veth peer eth netns ${this.#nameOf("near")}`)
    if (roundTripMs + lossPercent === 0) {
      this.#run("router", `ip link add thin type veth peer eth netns ${this.#nameOf("far")}`)
    } else {
      const socket = join(directory, "switch")
      this.spawn("router", "vde_switch", "--hub", "--tap", "thin", "--sock", socket)
      await eventually("the switch", () => existsSync(join(socket, "ctl")))
      this.spawn("far", "wirefilter", "-v", `${socket}:tap://eth`, "-d", `${roundTripMs / 2}`, "-l", `${lossPercent}`)
      await eventually("the wire", () => this.#run("far", "ip link").includes(" eth:"))
    }
    const up = (device: string, address: string): string =>
      `ip addr add ${address}/24 dev ${device}; ip link set ${device} up; ip link set lo up`
    this.#run("router", `${up("inner", "10.77.1.1")}; ${up("thin", "10.77.2.1")}; sysctl -qw net.ipv4.ip_forward=1`)
    this.#run("router", `tc qdisc add dev thin root tbf rate ${mbit}mbit burst 32k latency 100ms`)
    this.#run("near", `${up("eth", ADDRESSES.near)}; ip route add default via 10.77.1.1`)
    this.#run("far", `${up("eth", ADDRESSES.far)}; ip route add default via 10.77.2.1`)
  }

  /** The bytes that the link has carried toward the far side, with all headers and retransmissions. */
  get sentBytes(): number {
    return Number(/Sent (\d+) bytes/.exec(this.#run("router", "tc -s qdisc show dev thin"))![1])
  }

  close(): void {
    for (const child of this.#children) child.kill("SIGKILL")
    for (const side of ["near", "router", "far"] as const) execFileSync("ip", ["netns", "del", this.#nameOf(side)])
  }
}
