/**
 * The sockets of a test node.
 *
 * The node keeps a port from its first use until it is closed, so no other process is given the port in between.
 * While the node is starting, new connections wait unread. While it is down, they are refused.
 */

import { Addresses, type ClientSocket, type Connect, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import {
  type Listen,
  type ListenError,
  type Listening,
  type ListenOptions,
  type NetSocket,
  Ports
} from "@chronik-effect/server/io/net/Net.ts"
import { Context, Effect, Exit, Scope } from "effect"
import { type Acceptor, RefusingPort } from "./RefusingPort.ts"

/** The number of connections that may wait at one port. */
const WAITING_MAX = 1024

interface HeldPort {
  /** What the node asks for. Its port may be 0. */
  readonly wanted: ListenOptions
  port: number
  readonly tcp: RefusingPort
  readonly waiting: Array<NetSocket>
  /** Whether the current run of the node listens on the port. */
  isInUse: boolean
  acceptor: Acceptor | undefined
}

export class NodeSockets {
  readonly #scope = Scope.makeUnsafe()
  readonly #ports: Array<HeldPort> = []
  readonly #accepted = new Set<NetSocket>()
  readonly #opened = new Set<ClientSocket>()
  #isDown = false
  #holdsClients = false
  #cuts = 0
  readonly #refusesAtOnce: boolean

  /** With `refusesAtOnce`, `setDown` needs no `refuse`. That costs one connection per port from the start. */
  constructor({ refusesAtOnce = false } = {}) {
    this.#refusesAtOnce = refusesAtOnce
  }

  /** Returns the network for one run of the node. */
  contextOfRun(): Context.Context<never> {
    return Context.make(Ports, this.#listen).pipe(Context.add(Addresses, this.#connectUntilCut(this.#cuts)))
  }

  /** Sets whether new connections are closed, instead of waiting for the node. */
  setDown(isDown: boolean): void {
    this.#isDown = isDown
    for (const port of this.#ports) {
      if (isDown && this.#refusesAtOnce) port.tcp.refuse()
      this.#dispatch(port)
    }
  }

  /** Refuses new connections until the next run listens. */
  async refuse(): Promise<void> {
    for (const { tcp } of this.#ports) {
      await Effect.runPromise(tcp.reserve)
      tcp.refuse()
    }
  }

  /** Sets whether new clients wait although the node is running, for example until its topics exist. */
  holdClients(holds: boolean): void {
    this.#holdsClients = holds
    for (const port of this.#ports) this.#dispatch(port)
  }

  /** Destroys all connections of the current run, which can then neither accept nor open another one. */
  cut(): void {
    this.#cuts++
    for (const port of this.#ports) port.acceptor = undefined
    for (const socket of this.#accepted) socket.destroy()
    for (const socket of this.#opened) socket.close()
    this.#accepted.clear()
  }

  /** Frees the ports. */
  close(): Promise<void> {
    this.setDown(true)
    return Effect.runPromise(Scope.close(this.#scope, Exit.void))
  }

  readonly #listen: Listen = (options) =>
    Effect.suspend(() => {
      const held = this.#ports.find(
        ({ wanted, isInUse }) => !isInUse && wanted.port === options.port && wanted.host === options.host
      )
      return Effect.acquireRelease(
        Effect.map(held === undefined ? this.#bind(options) : Effect.as(held.tcp.reopen, held), (port) => {
          port.isInUse = true
          return port
        }),
        (port) =>
          Effect.sync(() => {
            port.isInUse = false
            port.acceptor = undefined
          })
      )
    }).pipe(Effect.map((port) => this.#lend(port)))

  #lend(port: HeldPort): Listening {
    const cuts = this.#cuts
    return {
      host: port.wanted.host,
      port: port.port,
      accept: (onSocket, onFailure) => {
        if (cuts === this.#cuts) port.acceptor = { onSocket, onFailure }
        this.#dispatch(port)
      },
      stopAccepting: () => {
        port.acceptor = undefined
      }
    }
  }

  #bind(options: ListenOptions): Effect.Effect<HeldPort, ListenError> {
    const tcp = new RefusingPort({
      onSocket: (socket) => {
        if (held.waiting.length === WAITING_MAX) return socket.destroy()
        held.waiting.push(socket)
        this.#dispatch(held)
      },
      onFailure: (message) => held.acceptor?.onFailure(message)
    })
    const held: HeldPort = { wanted: options, port: 0, tcp, waiting: [], isInUse: false, acceptor: undefined }
    return Effect.gen({ self: this }, function* () {
      held.port = yield* Scope.provide(tcp.bind(options), this.#scope)
      if (this.#refusesAtOnce) yield* tcp.reserve
      this.#ports.push(held)
      return held
    })
  }

  #dispatch({ acceptor, waiting }: HeldPort): void {
    if (acceptor !== undefined && !this.#holdsClients) {
      for (const socket of this.#accepted) if (socket.isDestroyed === true) this.#accepted.delete(socket)
      for (const socket of waiting.splice(0)) {
        this.#accepted.add(socket)
        acceptor.onSocket(socket)
      }
    } else if (this.#isDown) for (const socket of waiting.splice(0)) socket.destroy()
  }

  #connectUntilCut(cuts: number): Connect {
    return (options, { data, closed }) => {
      let opened: ClientSocket | undefined
      const forget = (reason: string): void => {
        if (opened === undefined) return
        this.#opened.delete(opened)
        closed(reason)
      }
      return Effect.flatMap(Addresses.defaultValue()(options, { data, closed: forget }), (socket) => {
        if (cuts !== this.#cuts) {
          socket.close()
          return Effect.fail(new ConnectFailed({ host: options.host, port: options.port, code: "ENETDOWN" }))
        }
        opened = socket
        this.#opened.add(socket)
        return Effect.succeed(socket)
      })
    }
  }
}
