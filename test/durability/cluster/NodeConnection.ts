/**
 * A connection to one node that reconnects in the background. Callers never wait for it: if it is not open, they use
 * another node.
 */

import { type Connection, connect } from "@chronik-effect/client/connection/Connection.ts"
import { ProduceApi, type ProduceResponse } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { Effect, Exit, Scope } from "effect"
import { type Login, transportOf } from "../../support/cluster/Contact.ts"

/** The timeout for connecting, and for a response beyond the request's own timeout. */
const TIMEOUT_MS = 2_000
/** The time that a node gets to reach a quorum. */
const QUORUM_MS = 1_000
const CONNECT_EVERY_MS = 10

export interface Target {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/** A port alone is enough for a node without logins. */
export type NodePort = number | { readonly port: number; readonly login: Login | undefined }

export type ProduceReply = ProduceResponse["responses"][number]["partitionResponses"][number]

export class NodeConnection {
  readonly #host = "127.0.0.1"
  readonly #port: number
  readonly #login: Login | undefined
  #connection: Connection | undefined
  #scope: Scope.Closeable | undefined
  #busy = false
  #triedMs = 0

  constructor(node: NodePort) {
    const { port, login } = typeof node === "number" ? { port: node, login: undefined } : node
    this.#port = port
    this.#login = login
  }

  /** Whether a request can be sent now. If not, this starts a reconnect. */
  get open(): boolean {
    if (this.#connection?.isOpen === true) return true
    if (!this.#busy && performance.now() - this.#triedMs >= CONNECT_EVERY_MS) void this.#connect()
    return false
  }

  /** Returns undefined if no response has arrived and none will. */
  async produce(target: Target, records: Uint8Array): Promise<ProduceReply | undefined> {
    const { topic: name, topicId, partition: index } = target
    const request = {
      acks: -1,
      timeoutMs: QUORUM_MS,
      topicData: [{ name, topicId, partitionData: [{ index, records }] }]
    }
    const response = await Effect.runPromise(Effect.exit(this.#connection!.request(ProduceApi, request, QUORUM_MS)))
    return Exit.isSuccess(response) ? response.value.responses[0]?.partitionResponses[0] : undefined
  }

  async close(): Promise<void> {
    this.#busy = true
    if (this.#scope !== undefined) await Effect.runPromise(Scope.close(this.#scope, Exit.void))
  }

  async #connect(): Promise<void> {
    this.#busy = true
    this.#triedMs = performance.now()
    const former = this.#scope
    const scope = Scope.makeUnsafe()
    this.#scope = scope
    if (former !== undefined) await Effect.runPromise(Scope.close(former, Exit.void))
    const options = { host: this.#host, port: this.#port, clientId: "writer", timeoutMs: TIMEOUT_MS }
    const made = await Effect.runPromise(
      Effect.exit(Scope.provide(connect({ ...options, ...transportOf(this.#login) }), scope))
    )
    this.#connection = Exit.isSuccess(made) ? made.value : undefined
    this.#busy = false
  }
}
