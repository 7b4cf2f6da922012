/**
 * Sends a fetch response whose records go directly from their files to the socket. Each range of a file is called a
 * span (`storage/segment/FileSpan`).
 *
 * The encoder needs only the length of the records and returns the same arrays that it was given, so each span is
 * represented by a placeholder array of the same length. This class sends as much as the socket accepts immediately.
 * The rest is read into memory and sent as usual, so a slow client costs no more than it would without spans.
 */
import { writeTo } from "@chronik-effect/platform/net/DirectWrite.ts"
import type { Lease, Request } from "../../network/RequestHandler.ts"
import type { FileSpan } from "../../storage/segment/FileSpan.ts"

/** The backing store of all placeholders. It is never read or written, so it uses no physical memory. */
let placeholderStore = new Uint8Array(0)

export class FetchSpans {
  readonly #spans = new Map<Uint8Array, FileSpan>()

  placeholder(span: FileSpan): Uint8Array {
    if (placeholderStore.length < span.length) placeholderStore = new Uint8Array(2 ** Math.ceil(Math.log2(span.length)))
    const bytes = placeholderStore.subarray(0, span.length)
    this.#spans.set(bytes, span)
    return bytes
  }

  /**
   * Sends the response, in place of `request.respond`. If reading a file fails, it releases the buffer leases and
   * rethrows.
   */
  respond(request: Request, parts: ReadonlyArray<Uint8Array>, initialLeases: ReadonlyArray<Lease>): void {
    const leases = [...initialLeases]
    const rest: Array<Uint8Array> = []
    try {
      for (const part of parts) {
        const span = this.#spans.get(part)
        const send = (socket: number) => (span === undefined ? writeTo(socket, part) : span.sendTo(socket))
        const sent = rest.length === 0 ? (request.sendAhead?.(send) ?? 0) : 0
        if (sent < part.length) rest.push(...(span?.readRemainder(sent, leases) ?? [part.subarray(sent)]))
      }
    } catch (error) {
      for (const lease of leases) lease.release()
      throw error
    }
    request.respond(rest, leases)
  }
}
