/** The response to one share request, which is sent when the last of its holds has ended. */

import { assert } from "../base/Assert.ts"
import type { CommitWaiter, LedPartition } from "./LedPartition.ts"
import { keyOf, type PartitionResult } from "./ShareRequest.ts"
import type { SharePartitionId } from "./StateCommands.ts"

export class PendingResponse {
  readonly #partitions = new Map<string, PartitionResult>()
  readonly #send: (partitions: ReadonlyArray<PartitionResult>) => void
  /** The creator has the first hold. */
  #holds = 1

  constructor(send: (partitions: ReadonlyArray<PartitionResult>) => void) {
    this.#send = send
  }

  /** Returns a partition's result, and adds the partition to the response. */
  of({ topicId, partition }: SharePartitionId, key: string = keyOf({ topicId, partition })): PartitionResult {
    assert(this.#holds > 0, "a response that was sent must not change")
    let result = this.#partitions.get(key)
    if (result === undefined) {
      result = { topicId, partition, fetchError: undefined, acknowledgeError: undefined, records: [], acquired: [] }
      this.#partitions.set(key, result)
    }
    return result
  }

  holdForCommit(led: LedPartition, then?: CommitWaiter): void {
    assert(this.#holds > 0, "a response that was sent cannot wait for a commit")
    this.#holds++
    led.afterCommit((error) => {
      then?.(error)
      this.release()
    })
  }

  release(): void {
    assert(this.#holds > 0, "a response must be sent only once")
    if (--this.#holds === 0) this.#send([...this.#partitions.values()])
  }
}
