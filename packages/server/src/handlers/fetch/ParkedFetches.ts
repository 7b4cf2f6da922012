/**
 * The fetches whose partitions find no room in `FetchSessions`. Such a fetch waits as a copy of its request, which is a
 * sixteenth of the size. It reads when it arrives and at its deadline, and no record wakes it in between.
 *
 * **Bounds:** `TURNS_MAX` of these fetches are decoded at a time. If their copies exceed `MEMORY.parkedFetchBytes`, a
 * further one gets its response without a wait.
 */
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import type { Deadline } from "../../actor/Deadlines.ts"
import type { Request } from "../../network/RequestHandler.ts"
import type { Handling, Wait } from "../../observe/Waits.ts"
import { bodyOf } from "../request/RequestBody.ts"
import type { FetchContext } from "./FetchContext.ts"
import type { FetchServices } from "./FetchServices.ts"
import { PendingFetch } from "./PendingFetch.ts"

/** Enough to keep every buffer for reads from disk busy. */
const TURNS_MAX = 16

const WITHOUT_ROOM: Wait = {
  stage: "wait",
  by: "delayed fetches",
  text: "the node has no memory to watch these partitions, so the fetch reads again at its deadline"
}

class ParkedFetch implements Handling {
  readonly pastWaits = undefined
  readonly request: Request
  readonly body: Uint8Array
  /** Undefined once the fetch has waited. */
  waitMs: number | undefined
  deadline: Deadline | undefined
  readonly abandon: () => void

  constructor(request: Request, waitMs: number, abandon: (fetch: ParkedFetch) => void) {
    this.request = request
    this.body = new Uint8Array(request.bytes.subarray(request.start, request.end))
    this.waitMs = waitMs
    this.abandon = () => abandon(this)
  }

  get isLongPoll(): boolean {
    return this.deadline !== undefined
  }

  awaitedPartition(): undefined {
    return undefined
  }

  currentWait(): Wait {
    return WITHOUT_ROOM
  }
}

/** Returns the targets of a fetch, without a session. */
export type Reopen = (request: Request, body: FetchRequest) => FetchContext

export class ParkedFetches {
  readonly #services: FetchServices
  readonly #reopen: Reopen
  /** The fetches that wait for a turn, in order. */
  readonly #due = new Set<ParkedFetch>()
  #bytes = 0
  #turns = 0
  #isStarting = false

  constructor(services: FetchServices, reopen: Reopen) {
    this.#services = services
    this.#reopen = reopen
  }

  /** Returns false if there is no room for the request either. */
  add(request: Request, waitMs: number): boolean {
    const bytes = request.end - request.start
    if (this.#bytes + bytes > MEMORY.parkedFetchBytes) return false
    this.#bytes += bytes
    const fetch = new ParkedFetch(request, waitMs, this.#abandon)
    this.#park(fetch)
    this.#enqueue(fetch)
    return true
  }

  #park(fetch: ParkedFetch): void {
    fetch.request.handling = fetch
    this.#services.delayed.add(fetch.request.connection, fetch)
  }

  readonly #abandon = (fetch: ParkedFetch): void => {
    this.#services.delayed.remove(fetch.request.connection, fetch)
    if (fetch.deadline !== undefined) this.#services.deadlines.remove(fetch.deadline)
    this.#due.delete(fetch)
    this.#bytes -= fetch.body.length
    fetch.request.respondNothing()
  }

  #enqueue(fetch: ParkedFetch): void {
    fetch.deadline = undefined
    this.#due.add(fetch)
    this.#startTurns()
  }

  /** A turn that ends at once continues this loop, instead of deepening the stack. */
  #startTurns(): void {
    if (this.#isStarting) return
    this.#isStarting = true
    for (const fetch of this.#due) {
      if (this.#turns >= TURNS_MAX) break
      this.#due.delete(fetch)
      this.#turns++
      this.#run(fetch)
    }
    this.#isStarting = false
  }

  #run(fetch: ParkedFetch): void {
    const { request, body: bytes, waitMs } = fetch
    this.#services.delayed.remove(request.connection, fetch)
    const body = codecOf(FetchRequest, request.apiVersion).decode(bodyOf({ bytes, start: 0, end: bytes.length }))
    new PendingFetch(this.#services, request, body, this.#reopen(request, body)).takeTurn(waitMs, (parkMs) => {
      if (parkMs === undefined) this.#bytes -= bytes.length
      else {
        fetch.waitMs = undefined
        fetch.deadline = this.#services.deadlines.add(parkMs, () => this.#enqueue(fetch))
        this.#park(fetch)
      }
      this.#turns--
      this.#startTurns()
    })
  }
}
