/**
 * Reads the payload of a plain JSON call from its body and its query (`/api/Traces?api=Produce&limit=5`).
 *
 * GET is allowed only for read-only calls, because any page can make a browser send a GET with a link or an image.
 */
import { alternativesOf } from "@chronik-effect/core/admin/Inputs.ts"
import { Effect, Equal, Predicate, type SchemaAST } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import type { Rpc } from "effect/rpc"
import { INVALID_QUERY, queryOf } from "../../io/http/HttpQuery.ts"
import { bodyOf, type Fault, fault, jsonOf, wrongMethod } from "../calls/Responses.ts"

const invalid = (message: string, status = 400) => Effect.fail(fault(status, "InvalidInput", message))

/** Returns the payload in the JSON encoding that `effect/rpc` expects. */
export const payloadOf = Effect.fnUntraced(function* (
  request: HttpServerRequest,
  { _tag, payloadSchema: { ast } }: Rpc.AnyWithProps,
  isReadOnly: boolean
): Effect.fn.Return<unknown, Fault> {
  const { method, headers, url } = request
  if (method !== "POST") {
    if (!isReadOnly) return yield* wrongMethod("POST", `${_tag} is not read-only, so it requires POST.`)
    if (method !== "GET" && method !== "HEAD")
      return yield* wrongMethod("GET, HEAD, POST", "The method must be GET or POST.")
  } else if (!/^application\/json\b/i.test(headers["content-type"] ?? "")) {
    return yield* invalid('The payload must be JSON. Send it with "content-type: application/json".', 415)
  }
  const query = queryOf(url) ?? (yield* invalid(INVALID_QUERY))
  const body = yield* jsonOf((yield* bodyOf(request)).trim() || "{}")
  if (query.size === 0 || !(body === null || Predicate.isObject(body))) return body
  const fields = new Map(Object.entries(body ?? {}))
  for (const name of new Set(query.keys())) {
    const type = ast._tag === "Objects" ? ast.propertySignatures.find((one) => one.name === name)?.type : undefined
    for (const value of type === undefined ? [query.get(name)] : valuesOf(type, query.getAll(name))) {
      if (type !== undefined && fields.has(name) && !Equal.equals(fields.get(name), value)) {
        return yield* invalid(`The field "${name}" is given more than once, with different values.`)
      }
      fields.set(name, value)
    }
  }
  return Object.fromEntries(fields)
})

/** Converts the texts of a parameter to its field's type. Together, they are the one value of a list. */
const valuesOf = (type: SchemaAST.AST, texts: ReadonlyArray<string>): ReadonlyArray<unknown> => {
  const alternatives = alternativesOf(type)
  const item = alternatives.find((one) => one._tag === "Arrays")?.rest[0]
  const accepts = (kind: SchemaAST.AST["_tag"]) => alternatives.some(({ _tag }) => _tag === kind)
  if (item !== undefined && !(accepts("String") && texts.length === 1)) return [valuesOf(item, texts)]
  return texts.map((text) => {
    if (accepts("Boolean") && /^(true|false)$/.test(text)) return text === "true"
    return accepts("Number") && text.trim() !== "" && Number.isFinite(Number(text)) ? Number(text) : text
  })
}
