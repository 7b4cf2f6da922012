/** The REST API, which is compatible with Confluent's: finds the route of a request, and returns its plan. */
import { type Action, Call, type Permissions, type Serving } from "./Call.ts"
import type { Scope } from "./Records.ts"
import { Code, fail, MethodNotAllowed } from "./RegistryError.ts"
import { type Plan, type Routes, read, write } from "./Route.ts"
import { SCHEMA_ROUTES } from "./SchemaRoutes.ts"
import { deleteConfig, deleteMode, getConfig, getMode, putConfig, putMode } from "./Settings.ts"
import { contextOf, GLOBAL_SCOPE, localName, qualify, scopeNamed } from "./Subject.ts"
import { SUBJECT_ROUTES } from "./SubjectRoutes.ts"

/** Any client may read the settings of the registry and of a context. Changing them needs a cluster permission. */
const scopeOf = (call: Call, action: Action): Scope => {
  const scope = qualify(call.segments[0] ?? "", call.context)
  if (localName(scope) !== "") call.permissions.demand(action, scope)
  else if (action !== "describe") call.permissions.demand(action, null)
  return scopeNamed(scope)
}

const SETTING_ROUTES: Routes = {
  "GET config": (call) => {
    const scope = scopeOf(call, "describe")
    return read((state) => getConfig(state, scope, call.flag("defaultToGlobal") || call.segments.length === 0))
  },
  "PUT config": (call) => {
    const [scope, body] = [scopeOf(call, "alter-configs"), call.body()]
    // An alias directs the writes and deletions of other users to its target.
    if (typeof body.alias === "string" && body.alias !== "" && scope !== null)
      call.permissions.demand("alter-configs", qualify(body.alias, contextOf(scope)))
    return write((state) => putConfig(state, scope, body))
  },
  "DELETE config": (call) => {
    const scope = scopeOf(call, "alter-configs")
    return write((state) => deleteConfig(state, scope))
  },
  "GET mode": (call) => {
    const scope = scopeOf(call, "describe")
    return read((state) => getMode(state, scope, call.flag("defaultToGlobal") || call.segments.length === 0))
  },
  "PUT mode": (call) => {
    const [scope, body] = [scopeOf(call, "alter-configs"), call.body()]
    const mode = typeof body.mode === "string" ? body.mode.toUpperCase() : undefined
    // An import chooses ids, which all subjects share.
    if (mode === "IMPORT") call.permissions.demand("alter-configs", null)
    if (mode === "FORWARD" && qualify(call.segments[0] ?? "", call.context) !== GLOBAL_SCOPE)
      fail(Code.INVALID_MODE, "Forward mode only supported on global level")
    return write((state) => putMode(state, scope, body, call.flag("force")))
  },
  "DELETE mode": (call) => {
    const scope = scopeOf(call, "alter-configs")
    return write((state) => deleteMode(state, scope, call.flag("recursive")))
  }
}

export const ROUTES: ReadonlyArray<{ method: string; pattern: ReadonlyArray<string>; route: Routes[string] }> =
  Object.entries<Routes[string]>({
    "GET ": () => read(() => ({})),
    "GET v1/metadata/id": ({ serving }) => {
      const clusters = { "kafka-cluster": serving.clusterId, "schema-registry-cluster": "schema-registry" }
      return read(() => ({ scope: { path: [], clusters }, id: "" }))
    },
    "GET v1/metadata/deployment": () => read(() => ({ attributes: [] })),
    ...SCHEMA_ROUTES,
    ...SUBJECT_ROUTES,
    ...SETTING_ROUTES,
    ...Object.fromEntries(Object.entries(SETTING_ROUTES).map(([name, route]) => [`${name}/*`, route]))
  }).map(([name, route]) => {
    const [method, path] = name.split(" ") as [string, string]
    return { method, pattern: path === "" ? [] : path.split("/"), route }
  })

const segmentsOf = (path: string): Array<string> => {
  try {
    return path
      .replace(/^\/+|\/$/g, "")
      .split("/")
      .filter((part, i) => part !== "" || i > 0)
      .map(decodeURIComponent)
  } catch (error) {
    return fail(
      Code.BAD_REQUEST,
      `The path has an invalid escape sequence (${(error as Error).message}). Write % as %25.`
    )
  }
}

/** Throws `RegistryError` if the request is malformed or not permitted. */
export const planOf = (
  { method, url, body }: { readonly method: string; readonly url: string; readonly body?: string | undefined },
  permissions: Permissions,
  serving: Serving
): Plan => {
  const mark = url.includes("?") ? url.indexOf("?") : url.length
  const all = segmentsOf(url.slice(0, mark))
  const [, named] = all[0] === "contexts" && all.length > 2 ? all.splice(0, 2) : []
  const context = named === undefined ? undefined : `.${named.replaceAll(":", "").replace(/^\./, "")}`
  const matches = ROUTES.filter(
    ({ pattern }) => pattern.length === all.length && pattern.every((part, i) => part === "*" || part === all[i])
  )
  if (matches.length === 0) fail(Code.NOT_FOUND, "The schema registry has no such path. Try /subjects.")
  const match = matches.find((one) => one.method === (method === "HEAD" ? "GET" : method))
  if (match === undefined)
    throw new MethodNotAllowed(
      method,
      matches.map((one) => one.method)
    )
  const { pattern, route } = match
  const segments = all.filter((_, i) => pattern[i] === "*")
  return route(new Call({ segments, context, query: url.slice(mark + 1) }, body, permissions, serving))
}
