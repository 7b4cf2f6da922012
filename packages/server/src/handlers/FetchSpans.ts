/**
 * An answer to a fetch whose records go from their files to the socket (`storage/log/FileSpan`).
 *
 * The encoder needs only the length of records, and hands them back as they were given: so each span has a stand-in of its length. What the
 * socket takes at once is sent here. The rest is read and answered as usual, so a slow reader costs what he costs without spans.
 */
import { writeTo } from "../io/DirectWrite.ts"
import type { Lease, Request } from "../network/RequestHandler.ts"
import type { FileSpan } from "../storage/log/FileSpan.ts"

/** Never read nor written, so it takes no memory. */
let untouched = new Uint8Array(0)

export class FetchSpans {
  readonly #spans = new Map<Uint8Array, FileSpan>()

  standIn(span: FileSpan): Uint8Array {
    if (untouched.length < span.length) untouched = new Uint8Array(2 ** Math.ceil(Math.log2(span.length)))
    const bytes = untouched.subarray(0, span.length)
    this.#spans.set(bytes, span)
    return bytes
  }

  /** Instead of `request.respond`. Throws what a file's read does; the leases are released then. */
  respond(request: Request, parts: ReadonlyArray<Uint8Array>, given: ReadonlyArray<Lease>): void {
    const leases = [...given]
    const rest: Array<Uint8Array> = []
    try {
      for (const part of parts) {
        const span = this.#spans.get(part)
        const send = (socket: number) => (span === undefined ? writeTo(socket, part) : span.sendTo(socket))
        const sent = rest.length === 0 ? (request.sendAhead?.(send) ?? 0) : 0
        if (sent < part.length) rest.push(...(span?.rest(sent, leases) ?? [part.subarray(sent)]))
      }
    } catch (error) {
      for (const lease of leases) lease.release()
      throw error
    }
    request.respond(rest, leases)
  }
}
