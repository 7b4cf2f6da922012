/**
 * Reads the payload of a plain JSON call from the body of a POST or the query of a GET
 * (`/api/Traces?api=Produce&limit=5`).
 *
 * GET is allowed only for read-only calls, because any page can make a browser send a GET with a link or an image.
 */
import { unknownFieldProblem } from "@chronik-effect/core/admin/Inputs.ts"
import { Effect, Schema, SchemaAST } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import type { Rpc } from "effect/rpc"
import { payloadCodecOf } from "./InvalidCalls.ts"
import { bodyOf, type Fault, fault } from "./Responses.ts"

/** Returns the payload in the JSON encoding that `effect/rpc` expects. */
export const payloadOf = Effect.fnUntraced(function* (
  request: HttpServerRequest,
  rpc: Rpc.AnyWithProps,
  isReadOnly: boolean
): Effect.fn.Return<unknown, Fault> {
  const isGet = request.method === "GET"
  if (isGet && !isReadOnly) {
    return yield* rejected(405, "InvalidInput", `${rpc._tag} is not read-only, so it requires POST.`)
  }
  const input = isGet ? queryOf(request.url) : yield* jsonOf(request)
  const problem = unknownFieldProblem(rpc, input)
  if (problem !== undefined) return yield* rejected(400, "InvalidInput", problem)
  if (SchemaAST.isVoid(rpc.payloadSchema.ast)) return null
  return isGet ? yield* fromQuery(rpc, input) : input
})

const rejected = (...rejection: Parameters<typeof fault>) => Effect.fail(fault(...rejection))

const jsonOf = Effect.fnUntraced(function* (request: HttpServerRequest): Effect.fn.Return<unknown, Fault> {
  if (request.method !== "POST") return yield* rejected(405, "InvalidInput", "The method must be GET or POST.")
  if (!/^application\/json\b/i.test(String(request.headers["content-type"] ?? ""))) {
    const message = 'The payload must be JSON. Send it with "content-type: application/json".'
    return yield* rejected(415, "InvalidInput", message)
  }
  const body = yield* bodyOf(request)
  if (body.trim() === "") return {}
  return yield* Effect.try({
    try: (): unknown => JSON.parse(body),
    catch: (error) =>
      fault(400, "InvalidInput", `The payload is not valid JSON: ${error instanceof Error ? error.message : error}`)
  })
})

/** Parses a query such as `a=1&b=x`. A repeated name becomes a list. */
const queryOf = (url: string): unknown => {
  const query = new Map<string, string | Array<string>>()
  for (const [name, value] of new URLSearchParams(url.split("?")[1] ?? "")) {
    const before = query.get(name)
    query.set(name, before === undefined ? value : [before, value].flat())
  }
  return Object.fromEntries(query)
}

/** Converts the strings of a query to the types of the call's fields. */
const fromQuery = (rpc: Rpc.AnyWithProps, query: unknown): Effect.Effect<unknown, Fault> => {
  const codec = payloadCodecOf(rpc)
  return Schema.decodeUnknownEffect(Schema.toCodecStringTree(codec))(query).pipe(
    Effect.flatMap(Schema.encodeUnknownEffect(Schema.toCodecJson(codec))),
    Effect.mapError(({ message }) => fault(400, "InvalidInput", message))
  )
}
