/** A group's finished retries go with it only if every check has succeeded. Otherwise, the caller gets a warning. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { expect, it } from "vitest"
import { EARLIEST } from "../../src/admin/LogOffsets.ts"
import { deadLetterTopicOf, retryTopicOf } from "../../src/jobs/JobTopics.ts"
import { deleteGroupAndRetries } from "../../src/letters/GroupDeletion.ts"
import { type Handler, ledBy, on, play, requestsOf, withTopics } from "../MemoryCluster.ts"

const RETRIES = retryTopicOf("workers", "jobs")
const LETTERS = deadLetterTopicOf("workers")

const shareOffsets = (errorCode: number): Handler =>
  on(DescribeShareGroupOffsetsApi, () => ({
    groups: [{ errorCode, topics: [{ topicName: RETRIES, partitions: [{ startOffset: 2 }] }] }]
  }))

/** The dead-letter topic has this many records of 1 MiB. None of them needs a retry. */
function letters(count: number): ReadonlyArray<Handler> {
  const records = buildBatch([{ timestamp: 1, value: new Uint8Array(1024 * 1024) }])
  const offsets = on(ListOffsetsApi, ({ topics }) => ({
    topics: [{ name: LETTERS, partitions: [{ offset: topics[0]!.partitions[0]!.timestamp === EARLIEST ? 0 : count }] }]
  }))
  const fetch = on(
    FetchApi,
    ({ topics }) => {
      RecordBatch.setBaseOffset(records, 0, topics[0]!.partitions[0]!.fetchOffset)
      return {
        responses: [{ topic: LETTERS, partitions: [{ highWatermark: count, lastStableOffset: count, records }] }]
      }
    },
    12
  )
  return [offsets, fetch]
}

function remove(...handlers: ReadonlyArray<Handler>) {
  const cluster = [
    withTopics({ [RETRIES]: ledBy(1), [LETTERS]: ledBy(1) }),
    on(DescribeConfigsApi, () => ({ results: [{}] })),
    on(DeleteGroupsApi, () => ({ results: [{}] })),
    on(DeleteRecordsApi, () => ({ topics: [{ partitions: [{}] }] }))
  ]
  const played = play([...cluster, ...handlers], (client) => deleteGroupAndRetries(client, "workers"))
  expect(requestsOf(played, DeleteGroupsApi)).toHaveLength(1)
  const deleted = requestsOf(played, DeleteRecordsApi).map(({ topics }) => topics[0]!.partitions[0]!.offset)
  return { warning: played.result, deleted }
}

it("deletes the finished retries that no dead letter needs", () => {
  expect(remove(shareOffsets(ErrorCode.NONE), ...letters(1))).toEqual({ warning: undefined, deleted: [2] })
})

it("keeps them if the dead letters are too large to check", () => {
  const warning = expect.stringContaining("too large to check")
  expect(remove(shareOffsets(ErrorCode.NONE), ...letters(65))).toEqual({ warning, deleted: [] })
})

it("names the topics whose finished retries it could not delete", () => {
  const denied = on(DeleteRecordsApi, () => ({
    topics: [{ partitions: [{ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }] }]
  }))
  expect(remove(shareOffsets(ErrorCode.NONE), ...letters(1), denied).warning).toContain(`retries in ${RETRIES} remain`)
})

it("warns if it cannot read the group's offsets", () => {
  const warning = expect.stringContaining("retries of group workers remain")
  expect(remove(shareOffsets(ErrorCode.UNKNOWN_SERVER_ERROR))).toEqual({ warning, deleted: [] })
})

it.each<[string, ReadonlyArray<Handler>]>([
  ["lacks", []],
  ["has disabled", [shareOffsets(ErrorCode.UNSUPPORTED_VERSION)]]
])("does not warn if the broker %s share groups", (_, handlers) => {
  expect(remove(...handlers)).toEqual({ warning: undefined, deleted: [] })
})
