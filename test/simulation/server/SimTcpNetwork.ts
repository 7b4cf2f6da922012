/**
 * The simulated TCP network: listeners, connections between hosts, and network faults.
 *
 * A packet sent over a partitioned link is retransmitted until the link heals, so a connection's bytes are delayed but
 * never lost. A connection attempt over such a link waits for its own timeout. If a process is killed, its kernel
 * resets its connections. A host without power sends nothing, and its peers learn that their connections are gone only
 * when it is back.
 */
import { crc32 } from "node:zlib"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Addresses, type Connect, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { type Listen, ListenError, type NetSocket, Ports } from "@chronik-effect/server/io/net/Net.ts"
import { Context, Effect, type Fiber } from "effect"
import { Bottleneck } from "../kernel/Bottleneck.ts"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { FaultyNetwork } from "../kernel/Faults.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import type { SimProcess } from "./SimProcess.ts"
import { acceptedSocket, openedSocket } from "./SimSockets.ts"
import { End, type Path } from "./Tcp.ts"

/** The retransmission timeout. */
const RESEND_MS = 200
/** A healthy network's delays. */
const CALM_MS = 0.5

type Chances = Pick<Options, "delayMs" | "jitterMs" | "tailChance" | "tailMs" | "lossChance">

class Link {
  cuts = 0
  slowness = 1
  bytesPerMs = 0
  bottleneck = new Bottleneck()
  /** Callbacks to run when the link heals. */
  held: Array<() => void> = []
  readonly from: number
  readonly to: number

  constructor(from: number, to: number) {
    this.from = from
    this.to = to
  }
}

interface Bound {
  readonly process: SimProcess
  take: (socket: NetSocket) => void
}

interface Connection {
  readonly from: End
  readonly to: End
}

export const addressOf = (machine: number): string => `10.0.0.${machine}`

export class SimTcpNetwork implements FaultyNetwork {
  readonly #kernel: Kernel
  readonly #random: Prng
  readonly #links: Array<Link> = []
  readonly #bound = new Map<string, Bound>()
  readonly #powerless = new Set<number>()
  /** By host: the number of power failures. */
  readonly #losses = new Map<number, number>()
  #connections = new Set<Connection>()
  #chances: Chances
  #nextPort = 40_000

  constructor(kernel: Kernel, random: Prng, chances: Chances) {
    this.#kernel = kernel
    this.#random = random
    this.#chances = chances
  }

  /** Returns the remote hosts of a process's open connections. */
  openSockets(process: SimProcess): ReadonlyArray<string> {
    return [...this.#connections].flatMap(({ from, to }) => [
      ...(from.process === process && from.isOpen ? [`to ${to.process.machine}`] : []),
      ...(to.process === process && to.isOpen ? [`from ${from.process.machine}`] : [])
    ])
  }

  // --- the interface for processes

  /** Runs an effect in a process, whose ports and addresses are those of this network. */
  run<A, E>(process: SimProcess, effect: Effect.Effect<A, E>): Fiber.Fiber<A, E> {
    const context = process.context.pipe(
      Context.add(Ports, this.listen(process)),
      Context.add(Addresses, this.connect(process))
    )
    return Effect.runForkWith(context)(effect)
  }

  listen(process: SimProcess): Listen {
    return ({ host, port }) =>
      Effect.map(
        Effect.acquireRelease(
          Effect.suspend(() => {
            const key = `${process.machine}:${port}`
            if (this.#bound.has(key)) {
              const message = `Cannot listen on ${host}:${port}: the port is already in use.`
              return Effect.fail(new ListenError({ code: "EADDRINUSE", host, port, message }))
            }
            const early: Array<NetSocket> = []
            const bound: Bound = { process, take: (socket) => void early.push(socket) }
            this.#bound.set(key, bound)
            return Effect.succeed({ key, bound, early })
          }),
          ({ key, bound, early }) => Effect.sync(() => this.#close(key, bound, early))
        ),
        ({ key, bound, early }) => ({
          host,
          port,
          accept: (taker) => {
            bound.take = taker
            for (const socket of early.splice(0)) taker(socket)
          },
          stopAccepting: () => this.#close(key, bound, early)
        })
      )
  }

  #close(key: string, bound: Bound, early: Array<NetSocket>): void {
    if (this.#bound.get(key) === bound) this.#bound.delete(key)
    for (const socket of early.splice(0)) socket.destroy()
  }

  connect(process: SimProcess): Connect {
    return ({ host, port, timeoutMs }, handlers) =>
      Effect.callback((resume) => {
        let over = false
        let mine: End | undefined
        const machine = Number(host.split(".")[3])
        const timer = process.timer(timeoutMs, () => fail("timeout"))
        const fail = (code: string): void => {
          if (over) return
          over = true
          mine?.close("the attempt was abandoned")
          resume(Effect.fail(new ConnectFailed({ host, port, code })))
        }
        const back = this.#path(machine, process.machine)
        const there = this.#path(process.machine, machine)
        there.carry("connect", () => {
          const bound = this.#bound.get(`${machine}:${port}`)
          if (this.#powerless.has(machine)) return
          const respond = (then: () => void) =>
            back.carry("connected", () =>
              process.receive(() => {
                if (over) return
                process.cancel(timer)
                then()
              })
            )
          if (bound === undefined) return respond(() => fail("ECONNREFUSED"))
          const [own, theirs] = this.#join(process, there, bound.process, back)
          // If the caller has given up by now, close the connection as soon as it exists.
          if (over) process.receive(() => own.close("the attempt was abandoned"))
          mine = own
          const remotePort = this.#nextPort++
          bound.process.receive(() => bound.take(acceptedSocket(theirs, addressOf(process.machine), remotePort)))
          respond(() => {
            over = true
            resume(Effect.succeed(openedSocket(own, handlers)))
          })
        })
        return Effect.sync(() => {
          if (over) return
          over = true
          process.cancel(timer)
          mine?.close("the attempt was abandoned")
        })
      })
  }

  #join(one: SimProcess, out: Path, other: SimProcess, back: Path): readonly [End, End] {
    const from = new End(one, out, this.#random)
    const to = new End(other, back, this.#random)
    from.peer = to
    to.peer = from
    this.#connections = new Set([...this.#connections].filter((old) => old.from.isOpen || old.to.isOpen))
    this.#connections.add({ from, to })
    return [from, to]
  }

  // --- host failures

  /**
   * Handles the death of a process. If `power` is true, the host is still running and closes the process's connections.
   */
  died(process: SimProcess, power: boolean): void {
    for (const [key, bound] of this.#bound) if (bound.process === process) this.#bound.delete(key)
    if (!power) {
      this.#losses.set(process.machine, this.#lossesOf(process.machine) + 1)
      return void this.#powerless.add(process.machine)
    }
    for (const { from, to } of this.#connections) {
      for (const [end, peer] of [[from, to] as const, [to, from] as const]) {
        if (end.process !== process || !peer.isOpen) continue
        this.#path(process.machine, peer.process.machine).carry("reset", () => peer.reset("ECONNRESET"))
      }
    }
  }

  /** Restores a host's power. Packets sent to it meanwhile are retransmitted, and its kernel responds with resets. */
  powered(machine: number): void {
    if (!this.#powerless.delete(machine)) return
    for (const link of this.#links) if (link.to === machine && link.cuts === 0) this.#release(link)
  }

  // --- faults

  cut(from: number, to: number): void {
    this.#link(from, to).cuts++
  }

  mend(from: number, to: number): void {
    const link = this.#link(from, to)
    if (--link.cuts === 0) this.#release(link)
  }

  slowDown(from: number, to: number, times: number): void {
    this.#link(from, to).slowness = times
  }

  /** Makes the senders share a thin link to a host. */
  limit(senders: ReadonlyArray<number>, to: number, bytesPerMs: number): Bottleneck {
    const bottleneck = new Bottleneck()
    for (const from of senders) if (from !== to) Object.assign(this.#link(from, to), { bytesPerMs, bottleneck })
    return bottleneck
  }

  /** Resets all connections between two hosts, at both ends. */
  reset(a: number, b: number): void {
    for (const { from, to } of this.#connections) {
      const ends = [from.process.machine, to.process.machine]
      if (!ends.includes(a) || !ends.includes(b)) continue
      from.reset("ECONNRESET")
      to.reset("ECONNRESET")
    }
  }

  calm(): void {
    const delayMs = Math.min(this.#chances.delayMs, CALM_MS)
    this.#chances = {
      delayMs,
      jitterMs: Math.min(this.#chances.jitterMs, CALM_MS),
      tailChance: 0,
      tailMs: 0,
      lossChance: 0
    }
    for (const link of this.#links) {
      link.cuts = 0
      link.slowness = 1
      link.bytesPerMs = 0
      this.#release(link)
    }
  }

  #release(link: Link): void {
    for (const again of link.held.splice(0)) again()
  }

  #link(from: number, to: number): Link {
    let link = this.#links.find((one) => one.from === from && one.to === to)
    if (link === undefined) {
      link = new Link(from, to)
      this.#links.push(link)
    }
    return link
  }

  #lossesOf(machine: number): number {
    return this.#losses.get(machine) ?? 0
  }

  /**
   * Returns one direction of a connection, in FIFO order. A packet that a host without power would have to retransmit
   * is lost, with all later ones.
   */
  #path(from: number, to: number): Path {
    const link = this.#link(from, to)
    let packets: Array<{ arrived: boolean; readonly arrive: () => void; readonly losses: number }> = []
    let lastMs = 0
    let lostUntil = -1
    const lose = ({ losses }: (typeof packets)[number]): void => {
      lostUntil = Math.max(lostUntil, losses)
      packets = packets.filter((packet) => packet.losses > lostUntil)
    }
    const travel = (packet: (typeof packets)[number], label: string, extraMs: number): void => {
      const dueMs = Math.max(lastMs, this.#kernel.nowMs() + extraMs + this.#delayMs() * link.slowness)
      if (extraMs === 0) lastMs = dueMs
      this.#kernel.at(dueMs, label, () => {
        if (packet.losses <= lostUntil) return lose(packet)
        if (link.cuts > 0 || this.#powerless.has(to)) {
          return void link.held.push(() => {
            if (this.#lossesOf(from) > packet.losses) lose(packet)
            else travel(packet, label, uniform(this.#random, 1, RESEND_MS))
          })
        }
        packet.arrived = true
        while (packets[0]?.arrived === true) packets.shift()!.arrive()
      })
    }
    return {
      isThin: () => link.bytesPerMs > 0,
      carry: (label, arrive, bytes) => {
        if (bytes !== undefined) this.#kernel.mix(crc32(bytes))
        const packet = { arrived: false, arrive, losses: this.#lossesOf(from) }
        packets.push(packet)
        travel(packet, label, link.bottleneck.delayMs(this.#kernel.nowMs(), bytes?.length ?? 0, link.bytesPerMs))
      }
    }
  }

  #delayMs(): number {
    const { delayMs, jitterMs, tailChance, tailMs, lossChance } = this.#chances
    const jitter = exponential(this.#random, jitterMs)
    // A late packet delays all later ones.
    const tail = this.#random.chance(tailChance / 8) ? exponential(this.#random, tailMs) : 0
    return delayMs + jitter + tail + (this.#random.chance(lossChance / 8) ? RESEND_MS : 0)
  }
}
