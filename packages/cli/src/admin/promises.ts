/**
 * `chronik-effect/admin/promises`: the admin API for any program, with promises and async iterators.
 *
 * ```ts
 * import { connectAdmin } from "chronik-effect/admin/promises"
 * const admin = connectAdmin()
 * for (const trace of await admin.traces()) console.log(trace.durationMs, trace.cause)
 * ```
 * The client sends plain JSON with `fetch`. It has no dependencies and holds no resources that need closing.
 */
import type { AdminApi, AdminErrorTag } from "./AdminApi.ts"
import { localAdminAddress } from "./LocalCluster.ts"
import { findLocalKey } from "./LocalKey.ts"

export type * from "./AdminApi.ts"

export interface AdminOptions {
  /**
   * The admin port as `host:port`, or a URL if it is behind a proxy. Default: the environment variable CHRONIK_ADMIN,
   * or `127.0.0.1:9094`.
   */
  readonly address?: string | undefined
  /**
   * The node's admin key. Default: the environment variable CHRONIK_ADMIN_KEY, or the generated key of a local node
   * that runs as the same user.
   */
  readonly key?: string | undefined
  /** The timeout of a call, in milliseconds. It does not apply to streams. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** Creates an admin client. It connects on the first call. */
export const connectAdmin = (options: AdminOptions = {}): AdminApi => {
  const calls = Object.entries(CALLS).map(([name, isStream]) => {
    const tag = name.charAt(0).toUpperCase() + name.slice(1)
    return [name, (payload: object = {}) => (isStream ? stream(options, tag, payload) : call(options, tag, payload))]
  })
  return Object.fromEntries(calls) as AdminApi
}

/** Every call, and whether it is a stream. */
export const CALLS: { readonly [Name in keyof AdminApi]: boolean } = {
  status: false,
  cluster: false,
  topics: false,
  topic: false,
  createTopic: false,
  deleteTopic: false,
  addPartitions: false,
  configs: false,
  alterConfigs: false,
  groups: false,
  group: false,
  resetGroup: false,
  deleteGroup: false,
  reassign: false,
  electPreferred: false,
  forgetNode: false,
  quorum: false,
  transactions: false,
  transaction: false,
  hangingTransactions: false,
  users: false,
  acls: false,
  addNode: false,
  removeNode: false,
  transferLeadership: false,
  spreadReplicas: false,
  setReplicationFactor: false,
  abortTransaction: false,
  setPassword: false,
  deleteUser: false,
  createAcls: false,
  deleteAcls: false,
  records: true,
  produce: false,
  deleteRecords: false,
  traces: false,
  followTraces: true,
  replicaWrites: false,
  events: true,
  fibers: false,
  metrics: false,
  devNodes: false,
  devOrder: false
}

const DEFAULT_ADDRESS = "127.0.0.1:9094"
const TIMEOUT_MS = 30_000

class Failure extends Error {
  readonly _tag: AdminErrorTag

  constructor(tag: AdminErrorTag, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = `AdminError(${tag})`
    this._tag = tag
  }
}

/** Reads an environment variable. An empty variable counts as unset, as does every variable outside Node. */
const variable = (name: string): string | undefined => globalThis.process?.env[name] || undefined

const urlOf = ({ address = variable("CHRONIK_ADMIN") ?? DEFAULT_ADDRESS }: AdminOptions): string =>
  (/^https?:\/\//.test(address) ? address : `http://${address}`).replace(/\/$/, "")

/**
 * Adds the address of a running `cluster dev` to options that have no address. Throws instead if the caller gave an
 * admin key, because that key may belong to another node.
 */
const withDevClusterAddress = async (options: AdminOptions): Promise<AdminOptions> => {
  if ((options.address ?? variable("CHRONIK_ADMIN")) !== undefined) return options
  const address = await localAdminAddress(DEFAULT_ADDRESS)
  if (address === undefined) return options
  if ((options.key ?? variable("CHRONIK_ADMIN_KEY")) === undefined) return { ...options, address }
  throw new Failure(
    "InvalidInput",
    `An admin key was given without an address while "cluster dev" is running, so the key was not sent. Give the address of the key's node, or omit the key to use the dev cluster at ${address}.`
  )
}

const post = async (options: AdminOptions, tag: string, payload: object, signal: AbortSignal): Promise<Response> => {
  const url = urlOf(options)
  const headers: Record<string, string> = { "content-type": "application/json" }
  const given = options.key ?? variable("CHRONIK_ADMIN_KEY")
  const local = given === undefined ? await findLocalKey(url, signal) : undefined
  const key = given ?? local?.key
  if (key !== undefined) headers.authorization = `Bearer ${key.trim()}`
  let response: Response
  try {
    response = await fetch(`${local?.url ?? url}/api/${tag}`, {
      method: "POST",
      headers,
      body: JSON.stringify(payload),
      signal
    })
  } catch (cause) {
    throw unreachable(url, cause)
  }
  if (response.ok) return response
  throw rejection(url, tag, response.status, await response.text())
}

const unreachable = (url: string, cause: unknown): Failure => {
  if (cause instanceof Failure) return cause
  const { name, cause: inner, message } = cause as Error & { readonly cause?: { readonly message?: string } }
  if (name === "TimeoutError") return new Failure("Unavailable", `The node at ${url} did not respond in time.`, cause)
  return new Failure("Unreachable", `Cannot connect to ${url}: ${inner?.message || message}.`, cause)
}

const TAGS: ReadonlySet<string> = new Set<AdminErrorTag>([
  "InvalidInput",
  "NotFound",
  "Unavailable",
  "Unauthorized",
  "Forbidden",
  "Defect"
])

interface ErrorBody {
  readonly _tag?: string
  readonly message?: string
}

const failureOf = ({ _tag = "", message = "" }: ErrorBody): Failure =>
  new Failure(TAGS.has(_tag) ? (_tag as AdminErrorTag) : "Defect", message)

const rejection = (url: string, tag: string, status: number, body: string): Failure => {
  let errorBody: ErrorBody
  try {
    errorBody = JSON.parse(body) as ErrorBody
  } catch {
    errorBody = {}
  }
  if (typeof errorBody._tag !== "string") {
    return new Failure(
      "Unreachable",
      `${url} is not an admin port: it returned HTTP status ${status} without an admin error.`
    )
  }
  if (errorBody._tag !== "UnknownCall") return failureOf(errorBody)
  return new Failure(
    "Unsupported",
    `The node at ${url} does not support the call ${tag}, because it is older than this client.`
  )
}

const call = async (options: AdminOptions, tag: string, payload: object): Promise<unknown> => {
  options = await withDevClusterAddress(options)
  const signal = AbortSignal.timeout(options.timeoutMs ?? TIMEOUT_MS)
  const response = await post(options, tag, payload, signal)
  try {
    return (await response.json()) ?? undefined
  } catch (cause) {
    throw unreachable(urlOf(options), cause)
  }
}

/**
 * Reads an NDJSON stream. Blank lines are keep-alives, and a `{"failed"}` line carries the error that ends the stream.
 */
async function* stream(options: AdminOptions, tag: string, payload: object): AsyncGenerator<unknown, void, void> {
  const controller = new AbortController()
  options = await withDevClusterAddress(options)
  try {
    const response = await post(options, tag, payload, controller.signal)
    const decoder = new TextDecoder()
    let rest = ""
    for await (const chunk of response.body ?? []) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n")
      rest = lines.pop()!
      for (const line of lines) {
        // Older nodes send the line `null` for a stream without items.
        if (line === "" || line === "null") continue
        const value = JSON.parse(line) as { readonly failed?: ErrorBody }
        if (typeof value.failed === "object") throw failureOf(value.failed)
        yield value
      }
    }
  } catch (cause) {
    throw unreachable(urlOf(options), cause)
  } finally {
    // When the caller stops reading, aborting the request lets the node stop too.
    controller.abort()
  }
}
