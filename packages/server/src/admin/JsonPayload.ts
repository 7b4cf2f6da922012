/**
 * Reads the payload of a plain JSON call from the body of a POST or the query of a GET
 * (`/api/Traces?api=Produce&limit=5`).
 *
 * GET is allowed only for read-only calls, because any page can make a browser send a GET with a link or an image.
 */
import { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect, Result, Schema, SchemaAST } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import { bodyOf, type Fault, fault } from "./Responses.ts"

/** Returns the payload in the JSON encoding that `effect/rpc` expects. */
export const payloadOf = (request: HttpServerRequest, tag: string): Effect.Effect<Result.Result<unknown, Fault>> => {
  const rpc = AdminRpcs.requests.get(tag)
  if (rpc === undefined) {
    return rejected(404, "UnknownCall", `Unknown call "${tag}". GET /api lists all calls.`)
  }
  const schema = rpc.payloadSchema
  if (request.method === "GET") {
    if (AdminViews.requests.has(tag)) return fromQuery(request.url, schema)
    return rejected(405, "InvalidInput", `${tag} is not read-only, so it requires POST.`)
  }
  if (request.method !== "POST") return rejected(405, "InvalidInput", "The method must be GET or POST.")
  if (!/^application\/json\b/i.test(String(request.headers["content-type"] ?? ""))) {
    return rejected(415, "InvalidInput", 'The payload must be JSON. Send it with "content-type: application/json".')
  }
  return Effect.map(
    Effect.result(bodyOf(request)),
    Result.flatMap((body) => fromBody(body, schema))
  )
}

const rejected = (...rejection: Parameters<typeof fault>) => Effect.succeed(Result.fail(fault(...rejection)))

const isNothing = (schema: Schema.Top): boolean => SchemaAST.isVoid(schema.ast)

const fromBody = (body: string, schema: Schema.Top): Result.Result<unknown, Fault> => {
  if (isNothing(schema)) return Result.succeed(null)
  if (body.trim() === "") return Result.succeed({})
  return Result.try({
    try: () => JSON.parse(body) as unknown,
    catch: (error) =>
      fault(400, "InvalidInput", `The payload is not valid JSON: ${error instanceof Error ? error.message : error}`)
  })
}

/** Parses a query such as `a=1&b=x`. A repeated name becomes a list. */
const fromQuery = (url: string, schema: Schema.Top): Effect.Effect<Result.Result<unknown, Fault>> => {
  if (isNothing(schema)) return Effect.succeed(Result.succeed(null))
  const query: Record<string, string | Array<string>> = {}
  for (const [name, value] of new URLSearchParams(url.split("?")[1] ?? "")) {
    const before = Object.hasOwn(query, name) ? query[name] : undefined
    query[name] = before === undefined ? value : [before, value].flat()
  }
  const codec = schema as Schema.Codec<unknown>
  return Schema.decodeUnknownEffect(Schema.toCodecStringTree(codec))(query).pipe(
    Effect.flatMap(Schema.encodeUnknownEffect(Schema.toCodecJson(codec))),
    Effect.mapError(({ message }) => fault(400, "InvalidInput", message)),
    Effect.result
  )
}
