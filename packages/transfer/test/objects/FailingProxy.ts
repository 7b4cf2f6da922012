/** An HTTP proxy in front of an S3 server, which makes a seeded share of the requests fail. */
import { request as forward, type IncomingMessage, type ServerResponse } from "node:http"
import { pipeline } from "node:stream"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { type Endpoint, listen, sendError } from "./Endpoint.ts"

/**
 * The faults that a client retries. With `lost` and `truncated`, the request takes effect. With `stall`, it takes effect
 * late, even if the client has given up.
 */
export const TRANSIENT_FAULTS = ["500", "503", "reset", "lost", "truncated", "stall"] as const
/** `full` affects only uploads. */
export const FAULTS = [...TRANSIENT_FAULTS, "forbidden", "full"] as const
export type Fault = (typeof FAULTS)[number]

/** A test may change these at any time. */
interface Settings {
  /** The share of the requests that fail, from 0 to 1. */
  rate: number
  faults: ReadonlyArray<Fault>
  stallMs: number
}

export type FailingProxy = Endpoint & Settings & { readonly counts: Partial<Record<Fault | "none", number>> }

export const startFailingProxy = async (
  target: Endpoint,
  { seed, port = 0, ...given }: Partial<Settings> & { readonly seed: number; readonly port?: number }
): Promise<FailingProxy> => {
  const random = new Prng(seed)
  const counts: FailingProxy["counts"] = {}
  const state = { rate: 0.1, faults: FAULTS, stallMs: 1_000, ...given, counts }
  const stalls = new Set<NodeJS.Timeout>()
  const endpoint = await listen((request, response) => {
    const drawn = random.chance(state.rate) ? random.pick(state.faults) : "none"
    const fault = drawn === "full" && request.method !== "PUT" ? "none" : drawn
    counts[fault] = (counts[fault] ?? 0) + 1
    if (fault === "500") return sendError(response, 500, "InternalError")
    if (fault === "503") return sendError(response, 503, "SlowDown")
    if (fault === "forbidden") return sendError(response, 403, "AccessDenied")
    if (fault === "full") return sendError(response, 507, "XMinioStorageFull")
    if (fault === "reset") return void request.socket.resetAndDestroy()
    const { method, url: path, headers } = request
    const chunks: Array<Buffer> = []
    const send = (): void =>
      void forward(target.origin, { method, path, headers }, (answer) => relay(answer, response, fault))
        .on("error", () => response.destroy())
        .end(Buffer.concat(chunks.splice(0)))
    request.on("data", (chunk) => chunks.push(chunk))
    request.on("end", () => (fault === "stall" ? stalls.add(setTimeout(send, state.stallMs)) : send()))
  }, port)
  const close = (): Promise<void> => {
    for (const stall of stalls) clearTimeout(stall)
    return endpoint.close()
  }
  return Object.assign(state, endpoint, { close })
}

const relay = (answer: IncomingMessage, response: ServerResponse, fault: Fault | "none"): void => {
  const cut = (): void => {
    answer.destroy()
    response.destroy()
  }
  if (fault === "lost" || response.destroyed) return void cut()
  response.writeHead(answer.statusCode ?? 502, answer.headers)
  if (fault !== "truncated") return void pipeline(answer, response, (error) => error && cut())
  answer.on("end", cut).once("data", (chunk: Buffer) => {
    answer.off("end", cut)
    response.write(chunk.subarray(0, chunk.length >> 1), cut)
  })
}
