/** Limits the time and the memory that an HTTP client can take by not reading its responses. */

import { countDropped, countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { afterNextPoll } from "../process/EventLoopTick.ts"

// An `import` would read every export of the module, and one of them loads Node's HTTP client.
const { ServerResponse } = process.getBuiltinModule("node:http")

/** How long a client may leave a response unread. */
export const UNREAD_MS_MAX = 10_000
/** A larger body is written in slices, so that each slice that the client reads extends its time. */
const SLICE_BYTES = 64 * 1024
/** The memory of a request and its response, without the body. */
const OVERHEAD_BYTES = 4 * 1024

/** The unsent responses of one port. */
export class UnsentResponses {
  readonly #bytesMax: number
  /** The one whose client has not read for the longest time is first. */
  readonly #all = new Map<HttpResponse, number>()
  /** The number of large responses among them, by path. */
  readonly #large = new Map<string, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Whether the responses fill half of their memory, and a large one among them has this path. */
  isCrowdedBy(path: string): boolean {
    return this.#bytes > this.#bytesMax / 2 && this.#large.has(path)
  }

  /** Records what a response holds now. Above the limit, closes the connections of the others. */
  set(response: HttpResponse, bytes: number): void {
    const before = this.#all.get(response) ?? 0
    const large = (this.#large.get(response.path) ?? 0) + Number(bytes > SLICE_BYTES) - Number(before > SLICE_BYTES)
    if (large > 0) this.#large.set(response.path, large)
    else this.#large.delete(response.path)
    this.#bytes += bytes - before
    this.#all.delete(response)
    if (bytes === 0) return
    for (const oldest of this.#all.keys()) {
      if (this.#bytes <= this.#bytesMax) break
      this.set(oldest, 0)
      oldest.disconnect()
    }
    this.#all.set(response, bytes)
  }
}

export class HttpResponse extends ServerResponse {
  readonly path: string = this.req.url?.split("?", 1)[0] ?? ""
  /** Whether the handler has provided the whole body. */
  isComplete = false
  /** Node's own responses to malformed requests have none. */
  #unsent: UnsentResponses | undefined
  #bodyBytes = 0

  constructor(...args: ConstructorParameters<typeof ServerResponse>) {
    super(...args)
    this.on("drain", () => this.#hold(this.#bodyBytes))
    this.on("close", () => this.#unsent?.set(this, 0))
  }

  /** Counts this response toward a port's limit until it has been sent. */
  countIn(unsent: UnsentResponses): void {
    this.#unsent = unsent
    // Only pipelining lets a connection have many requests.
    if (this.socket === null) this.#hold(OVERHEAD_BYTES)
  }

  /** Closes the connection. `destroy` would wait for the turn of a pipelined response. */
  disconnect(): void {
    this.req.socket.destroy()
  }

  override write(...args: [chunk: string | Uint8Array, done?: unknown]): boolean {
    const wasWaiting = this.writableNeedDrain
    const hasRoom = super.write(...(args as [string]))
    countGarbage(args[0].length)
    if (hasRoom || wasWaiting || this.destroyed) return hasRoom
    this.#hold(this.#bodyBytes || this.writableLength)
    const deadline = setTimeout(() => this.destroy(), UNREAD_MS_MAX).unref()
    const cancel = () => {
      clearTimeout(deadline)
      this.off("drain", cancel).off("close", cancel)
    }
    this.on("drain", cancel).on("close", cancel)
    return false
  }

  override end(...args: [body?: unknown, done?: unknown]): this {
    const [body, done] = args
    const length = typeof body === "string" || body instanceof Uint8Array ? body.length : 0
    this.isComplete = true
    countGarbage(length + OVERHEAD_BYTES)
    this.#bodyBytes = length + OVERHEAD_BYTES
    if (length <= SLICE_BYTES) {
      super.end(...(args as []))
      this.#hold(this.writableLength === 0 ? 0 : this.#bodyBytes)
      return this
    }
    this.#hold(this.#bodyBytes)
    this.once("close", () => this.writableEnded || afterNextPoll(() => countDropped(length)))
    this.#writeSlices(body as string | Uint8Array, done as () => void)
    return this
  }

  /** Text is encoded slice by slice, because the handler keeps it in memory anyway until the response is sent. */
  #writeSlices(rest: string | Uint8Array, done: () => void): void {
    if (rest.length === 0) return void super.end(done)
    const splitsCharacter = typeof rest === "string" && (rest.codePointAt(SLICE_BYTES - 1) ?? 0) > 0xffff
    const end = splitsCharacter ? SLICE_BYTES - 1 : SLICE_BYTES
    const [slice, next] =
      typeof rest === "string" ? [rest.slice(0, end), rest.slice(end)] : [rest.subarray(0, end), rest.subarray(end)]
    this.write(slice, (error?: Error | null) => {
      // Without a turn of the event loop, a fast reader would keep all other clients waiting.
      if (error === undefined || error === null) afterNextPoll(() => this.#writeSlices(next, done))
    })
  }

  #hold(bytes: number): void {
    if (!this.req.socket.destroyed) this.#unsent?.set(this, bytes)
  }
}
