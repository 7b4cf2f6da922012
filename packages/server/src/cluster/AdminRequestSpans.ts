/**
 * The spans of an admin request to the controller, such as a reassignment: one on the node that submits it, and one on
 * the controller's node if the request is forwarded. The request itself travels through a pure state machine, so its
 * span is looked up when the state machine sends a message.
 */
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { AdminRequest, ControlMessage } from "@chronik-effect/core/peer/PeerMessage.ts"
import type { Tracer } from "effect"
import type { Spans } from "../observe/Spans.ts"

/** Further forwarded requests get no span while this many are open. */
const RECEIVED_MAX = 1_024

export class AdminRequestSpans {
  readonly #spans: Spans
  /** The controller's driver limits the number of submitted requests, and responds to each. */
  readonly #submitted = new Map<AdminRequest, Tracer.Span>()
  /** Keyed by the sender and its request id. */
  readonly #received = new Map<string, Tracer.Span>()

  constructor(spans: Spans) {
    this.#spans = spans
  }

  submitted(request: AdminRequest, parent: Tracer.AnySpan | undefined): void {
    if (this.#submitted.has(request)) return
    const span = this.#start("controller request", request, parent, "internal")
    if (span !== undefined) this.#submitted.set(request, span)
  }

  responded(request: AdminRequest, errorCode: ErrorCode): void {
    this.#end(this.#submitted, request, errorCode)
  }

  received(from: number, message: ControlMessage, parent: Tracer.AnySpan | undefined): void {
    if (message._tag !== "Order" || this.#received.size >= RECEIVED_MAX) return
    const key = `${from}/${message.id}`
    const span = this.#received.get(key) ?? this.#start("controller execute", message.order, parent, "server")
    if (span !== undefined) this.#received.set(key, span)
  }

  /** Notes a message that the driver sends. Returns the span that goes with it, if any. */
  sending(to: number, message: ControlMessage): Tracer.AnySpan | undefined {
    if (message._tag === "OrderAnswer") this.#end(this.#received, `${to}/${message.id}`, message.errorCode)
    return message._tag === "Order" ? this.#submitted.get(message.order) : undefined
  }

  stop(): void {
    for (const span of [...this.#submitted.values(), ...this.#received.values()]) this.#spans.end(span, "stopped")
    this.#submitted.clear()
    this.#received.clear()
  }

  #start(name: string, { _tag }: AdminRequest, parent: Tracer.AnySpan | undefined, kind: Tracer.SpanKind) {
    return this.#spans.start(name, { parent, kind, attributes: { "chronik.command": _tag } })
  }

  #end<Key>(open: Map<Key, Tracer.Span>, key: Key, errorCode: number): void {
    this.#spans.end(open.get(key), errorCode === ErrorCode.NONE ? undefined : errorName(errorCode))
    open.delete(key)
  }
}
