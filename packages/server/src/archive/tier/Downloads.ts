/** Runs each download once for all of its readers, in a fiber that outlives them, and reports failures. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { Cause, Deferred, Effect, Exit } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { TierUnavailable } from "../../replication/TieredLogs.ts"
import type { TierReads } from "../service/Archive.ts"

const RETRY_MS = 1_000
/** A store that hangs fails a download only after a minute or more. */
const SLOW_MS = 20_000
const LOG_INTERVAL_MS = 60_000

export interface Download {
  readonly what: string
  readonly startedMs: number
  readonly done: Deferred.Deferred<void, TierUnavailable>
  /** Wakes delayed fetches when the download ends, and again when a failed one may be retried. */
  readonly waiters: ReadableBytes
  /** A failed download stays known for a while, so that its readers do not retry at once. */
  state: "running" | "failed"
}

export class Downloads {
  readonly totals: TierReads = { bytes: 0, failures: 0, lastFailure: undefined }
  /** The number and the expected size of the unfinished downloads. */
  count = 0
  bytes = 0
  readonly #byKey = new Map<string, Download>()
  readonly #fork: (effect: Effect.Effect<void>) => void
  readonly #wallMs: () => number
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(fork: (effect: Effect.Effect<void>) => void, wallMs: () => number) {
    this.#fork = fork
    this.#wallMs = wallMs
  }

  /** Returns the download if it is unfinished or has just failed. Reports one that keeps its readers waiting. */
  get(key: string): Download | undefined {
    const download = this.#byKey.get(key)
    if (download?.state === "running" && this.#wallMs() - download.startedMs >= SLOW_MS) {
      const message = `Reading ${download.what} from the archive takes over ${SLOW_MS / 1_000} s. Check the store and the network.`
      this.totals.lastFailure = { message, timeMs: this.#wallMs() }
    }
    return download
  }

  /** Starts `work`, unless a download with this key is unfinished. `what` completes "Cannot read". */
  start(key: string, what: string, bytes: number, work: Effect.Effect<void, { readonly message: string }>): Download {
    const known = this.#byKey.get(key)
    if (known?.state === "running") return known
    const download: Download = {
      what,
      startedMs: this.#wallMs(),
      done: Deferred.makeUnsafe(),
      waiters: new ReadableBytes(),
      state: "running"
    }
    this.#byKey.set(key, download)
    this.count++
    this.bytes += bytes
    const run = Effect.gen({ self: this }, function* (this: Downloads) {
      // A fetch begins to wait only after this method has returned.
      yield* Effect.yieldNow
      const exit = yield* Effect.exit(work)
      this.count--
      this.bytes -= bytes
      assert(this.count >= 0, "a download must end only once")
      if (Exit.isFailure(exit)) yield* this.#fail(download, what, exit.cause)
      if (this.#byKey.get(key) === download) this.#byKey.delete(key)
      download.waiters.wakeAll()
      yield* Deferred.succeed(download.done, undefined)
    })
    this.#fork(run)
    return download
  }

  *#fail(download: Download, what: string, cause: Cause.Cause<unknown>): Effect.fn.Return<void> {
    const message = `Cannot read ${what} from the archive. ${(Cause.squash(cause) as Error).message}`
    const timeMs = this.#wallMs()
    this.totals.failures++
    this.totals.lastFailure = { message, timeMs }
    download.state = "failed"
    download.waiters.wakeAll()
    yield* logAssertion(cause)
    if (Math.abs(timeMs - this.#loggedMs) >= LOG_INTERVAL_MS) {
      this.#loggedMs = timeMs
      yield* Effect.logWarning(`${message} Consumers of these records wait until a retry succeeds.`)
    }
    yield* Deferred.fail(download.done, new TierUnavailable({ message }))
    yield* Effect.sleep(RETRY_MS)
  }
}
