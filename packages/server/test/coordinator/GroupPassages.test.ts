import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import { defaultConsumerEnvironment } from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { type GroupQuery, groupFactsIn } from "@chronik-effect/server/admin/way/GroupFacts.ts"
import { commitsKey, NO_COMMIT, watchPassages } from "@chronik-effect/server/coordinator/GroupPassages.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { expect, it } from "vitest"
import { FakeTopics, topicIdOf } from "../../../core/test/group/consumer/FakeTopics.ts"
import { defaultGroupConfig } from "../../../core/test/group/DefaultConfig.ts"
import { momentAt } from "../../../core/test/model/Moments.ts"

function coordinator() {
  const topics = new FakeTopics()
  for (const topic of ["t", "u"]) topics.set(topic, 1)
  const environment = { ...defaultConsumerEnvironment, topics: () => topics }
  const [machine, passages] = [new GroupMachine(defaultGroupConfig, environment, UNLIMITED_ROOM), new Passages()]
  const watcher = watchPassages(passages, machine)
  const ask = (command: GroupCommand): void => {
    for (const record of machine.decide(1, command, momentAt(0)).records) {
      watcher.replaying!(record, command)
      machine.replay(record, momentAt(0))
    }
  }
  return { machine, passages, ask }
}

const commit = (groupId: string, topic: string, offset: number): GroupCommand & { _tag: "Commit" } => ({
  _tag: "Commit",
  ...{ groupId, generationId: -1, memberId: "", groupInstanceId: null, retentionTimeMs: -1 },
  offsets: [{ topic, topicId: topicIdOf(topic), partition: 0, offset, leaderEpoch: -1, metadata: "" }]
})

it("keeps only a transaction's last commit in a partition, as the memory account does", () => {
  const { passages, ask } = coordinator()
  const producer = { producerId: 7, producerEpoch: 0, transactionVersion: 0 }
  for (const offset of [10, 30, 20]) ask({ ...commit("g", "t", offset), producer })
  ask({ _tag: "EndTransaction", producer, committed: true, coordinatorEpoch: 0 })
  expect(passages.groups.of(commitsKey(topicIdOf("t"), 0))).toMatchObject([{ from: NO_COMMIT, end: 20 }])
})

it("reads the history of a record's way for many groups at once, and never for those of other topics", () => {
  const { machine, ask } = coordinator()
  for (let at = 0; at < 1_000; at++) ask(commit(`g${at}`, at % 20 === 0 ? "t" : "u", 1))
  const query: GroupQuery = {
    ...{ topic: "t", topicId: topicIdOf("t"), partition: 0, offset: 0, readableMs: 0, group: null },
    ...{ node: 1, nowMs: 0, toMs: () => 0, commits: new Map(), phases: new Map(), forgottenMicros: 0 }
  }
  const counts = { reads: 0, groups: 0 }
  const queryNow = (): GroupQuery => {
    counts.reads++
    return query
  }
  atOnce(groupFactsIn(machine, queryNow, () => counts.groups++))
  expect(counts).toEqual({ reads: 3, groups: 50 })
})
