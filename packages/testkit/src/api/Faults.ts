/** The types of the kit's faults. */
import type { ApiName, ErrorName, LoggedRequest } from "../rules/LoggedRequest.ts"
import type { Duration, WaitOptions } from "./Duration.ts"
import type { RequestFilter } from "./Requests.ts"

export interface Fault extends Disposable {
  /** A text such as `error NOT_LEADER_OR_FOLLOWER before Produce (topic "orders"), 2 times`. */
  readonly description: string
  /** How often the fault has struck. */
  readonly hits: number
  /** Resolves once the fault has struck `count` times in total. The default is 1. */
  readonly waitForHits: (count?: number, options?: WaitOptions) => Promise<void>
  /** Ends the fault. Requests that it holds or delays continue. */
  readonly remove: () => void
}

/** A fault that holds requests until the test lets them continue. */
export interface Gate<A extends ApiName = ApiName> extends Fault {
  /** How many requests the gate holds now. */
  readonly held: number
  /** Resolves with the oldest request that the gate holds, as soon as there is one. */
  readonly waitUntilHeld: (options?: WaitOptions) => Promise<LoggedRequest<A>>
  /** Lets the held requests continue, and keeps holding later ones. */
  readonly release: () => void
  /** Lets the held requests and all later ones continue. */
  readonly open: () => void
}

/** Describes a fault. The chain must end with an action: `error`, `delay`, `hold`, `disconnect` or `evict`. */
export interface FaultBuilder<A extends ApiName = ApiName> {
  /**
   * Strikes only the next `count` matching requests. By default, a fault strikes until it is removed. `verify()` throws
   * if hits are left, unless the test removes the fault. A `count` of 100 or more means "always", so one hit is enough.
   */
  readonly times: (count: number) => FaultBuilder<A>
  /** Strikes before the broker handles the request. This is the default. */
  readonly before: () => FaultBuilder<A>
  /** Strikes after the broker has handled the request, and before it responds. */
  readonly after: () => FaultBuilder<A>
  /** Lets `verify()` pass however seldom the fault strikes. */
  readonly optional: () => FaultBuilder<A>
  /** Fails the matching topics, partitions or groups of the request. The rest of it is served. */
  readonly error: (error: ErrorName) => Fault
  readonly delay: (duration: Duration) => Fault
  readonly hold: () => Gate<A>
  /** Closes the connection. With `after()`, the request takes effect and its response is lost. */
  readonly disconnect: () => Fault
  /** Removes the member that sent the request from its group, as if its session had timed out. */
  readonly evict: () => Fault
}

export interface Faults {
  /** Begins a fault for the requests of one API, of several, or of all (`"*"`). */
  readonly on: <A extends ApiName = ApiName>(
    api: A | ReadonlyArray<A> | "*",
    filter?: RequestFilter<NoInfer<A>>
  ) => FaultBuilder<A>
  /**
   * Fills the disk of every node, or of one. From the next record on, producers get KAFKA_STORAGE_ERROR, and reads
   * continue. Each rejected batch is a hit. `remove()` frees the space.
   */
  readonly fillDisk: (options?: { readonly node?: number }) => Fault
  /** Closes the connections of all clients, or only those to one node. Returns how many it closed. */
  readonly disconnectAll: (options?: { readonly node?: number }) => number
  /** Returns the faults that have never struck or have `times` left, unless they are optional. */
  readonly unused: () => Array<Fault>
  /** Throws if there are unused faults. The test runner fixtures call this after each test. */
  readonly verify: () => void
  /** Removes and forgets all faults. */
  readonly clear: () => void
}
