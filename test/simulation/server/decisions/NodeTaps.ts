/** Fails the calls between nodes, the requests to object stores, and the operations of disks. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { PeerUnavailable } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Handlers } from "@chronik-effect/server/peer/rpc/Handlers.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { MachineDisk } from "../MachineDisk.ts"
import { callerName, Run, type Way } from "./Calls.ts"

/** A store's client gives up by itself, but later than a health check does. */
const STORE_TIMEOUT_MS = 3_000
/** Listings can lack their first key, or one of this many last keys. */
const LAST_KEYS = 3

export function tapPeers(): void {
  const { run: serve } = Handlers.prototype
  const failure = (reason: PeerUnavailable["reason"]) =>
    Effect.fail(new PeerUnavailable({ reason, message: "the sweep has failed the call" }))
  const lost = failure("lost")
  const loading = Effect.succeed({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, partitions: [] } as never)
  Handlers.prototype.run = function (from, tag, payload, parent) {
    return Effect.suspend(() => {
      const run = Run.current
      const name = `node ${from} calls ${callerName()}: ${"request" in payload ? payload.request._tag : tag}`
      const way = run?.meet("peer", name, [
        "error",
        "silence",
        "no connection",
        ...(tag === "Share" ? ["partial: loading" as const] : [])
      ])
      if (way === undefined) return serve.bind(this)(from, tag, payload, parent)
      if (way === "no connection") return failure("unreachable")
      return way === "error" ? lost : way === "silence" ? Effect.andThen(run!.ended, lost) : loading
    })
  }
}

/** The responses that lack something, by their names. */
type Partials<A> = (whole: A) => Readonly<Record<string, Effect.Effect<A, StoreError>>>
type Page = Effect.Success<ReturnType<ObjectStore["list"]>>

const unavailable = Effect.fail(new StoreError({ reason: "unavailable", message: "The sweep has failed the request." }))

const partialBodies: Partials<Uint8Array> = (bytes) => ({
  "half of the body": Effect.succeed(bytes.slice(0, bytes.length >> 1)),
  "no object": Effect.fail(new StoreError({ reason: "missing", message: "The sweep hides the object." }))
})

/** A store may end a page anywhere. A key is missing if its object is lost, or if the listing is late. */
const partialPages: Partials<Page> = ({ objects, hasMore }) => {
  const without = (index: number) => Effect.succeed({ objects: objects.toSpliced(index, 1), hasMore })
  const last = objects.slice(1).slice(-LAST_KEYS)
  return {
    ...(objects.length > 1 && { "short page": Effect.succeed({ objects: objects.slice(0, 1), hasMore: true }) }),
    ...(objects.length > Number(hasMore) && { "no first key": without(0) }),
    ...Object.fromEntries(last.map((_, back) => [`no key ${back + 1} from the end`, without(-1 - back)]))
  }
}

const tapped = <A>(
  call: string,
  request: Effect.Effect<A, StoreError>,
  partials: Partials<A> = () => ({})
): Effect.Effect<A, StoreError> =>
  Effect.suspend(() => {
    const run = Run.current
    const ways: Array<Way> = ["error", "silence"]
    const way = run?.meet("store", `${callerName()} asks the store: ${call.replaceAll(/[\da-f]{8,}|\d+/g, "#")}`, ways)
    if (way === "error") return unavailable
    if (way === "silence") return Effect.andThen(Effect.timeoutOption(run!.ended, STORE_TIMEOUT_MS), unavailable)
    return Effect.flatMap(request, (whole) => {
      const all = partials(whole)
      ways.push(...Object.keys(all).map((name): Way => `partial: ${name}`))
      return all[way?.slice("partial: ".length) ?? ""] ?? Effect.succeed(whole)
    })
  })

/** Changes the store in place. */
export function tapStore(store: ObjectStore): void {
  const { put, get, list, remove } = store
  Object.assign(store, {
    put: (key, ...rest) => tapped(`put ${key}`, put(key, ...rest)),
    get: (key, range) => tapped(`get ${key}`, get(key, range), partialBodies),
    list: (prefix, after) => tapped(`list ${prefix}`, list(prefix, after), partialPages),
    remove: (keys) => (keys.length === 0 ? Effect.void : tapped(`remove ${keys[0]}`, remove(keys)))
  } satisfies Partial<ObjectStore>)
}

/** Only a sync can hang. It is met when it begins, and the disk asks for its result when it ends. */
export function tapDisks(): void {
  const { serve } = MachineDisk.prototype
  MachineDisk.prototype.serve = function (disk, process) {
    serve.call(this, disk, process)
    const { later } = disk
    const meet = (operation: string, ...ways: Array<Way>) =>
      Run.current?.meet("disk", `${callerName(process)} asks its disk: ${operation}`, ["error", ...ways])
    let failsSync = false
    disk.later = (operation, done) => {
      const way = operation === "datasync" ? meet(operation, "silence") : undefined
      if (way === "silence") return Run.current!.atEnd(done)
      later(operation, () => {
        failsSync = way === "error"
        done()
      })
    }
    disk.reject = (operation) => {
      if (operation === "datasync") return failsSync ? "EIO" : undefined
      const way = operation === "write" ? meet(operation, "partial: half of the bytes") : meet(operation)
      return way && (way === "error" ? "EIO" : "ESHORT")
    }
  }
}
