import { expect, it } from "vitest"
import type { GroupCommand, JoinCommand } from "../../src/group/model/Commands.ts"
import { isJoinAttempt, RejectedMembers } from "../../src/group/RejectedMembers.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"

const INCONSISTENT = { errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL }
const FULL = { errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED }
const MINUTE_MS = 60_000

const attempt = (fields: Partial<JoinCommand> = {}): JoinCommand => ({
  _tag: "Join",
  groupId: "g",
  memberId: "",
  groupInstanceId: null,
  clientId: "c",
  clientHost: "/h",
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  protocolType: "consumer",
  protocols: [{ name: "range", metadata: new Uint8Array() }],
  requireKnownMemberId: true,
  supportsSkippingAssignment: true,
  uuid: "u",
  kafkaUuid: "k",
  ...fields
})

it("counts only joins as attempts", () => {
  const commands = ["Join", "Heartbeat", "ConsumerHeartbeat", "ShareHeartbeat"].flatMap((_tag) =>
    [0, 1, -1].map((memberEpoch) => ({ _tag, memberEpoch }))
  )
  const attempts = commands.filter((one) => isJoinAttempt(one as GroupCommand))
  expect(attempts.map(({ _tag, memberEpoch }) => `${_tag} ${memberEpoch}`)).toEqual([
    ...["Join 0", "Join 1", "Join -1"],
    ...["ConsumerHeartbeat 0", "ShareHeartbeat 0"]
  ])
})

it.each(["NONE", "MEMBER_ID_REQUIRED", "UNKNOWN_MEMBER_ID", "REBALANCE_IN_PROGRESS", "NOT_COORDINATOR"] as const)(
  "ignores %s, which is part of an ordinary join",
  (name) => {
    const rejected = new RejectedMembers()
    expect(rejected.note(attempt(), { errorCode: ErrorCode[name] }, 0)).toBeUndefined()
    expect(rejected.of("g", 0)).toEqual([])
  }
)

it("counts a client's attempts, announces them once a minute, and forgets them after 15 minutes", () => {
  const rejected = new RejectedMembers()
  const announced = [0, 1, MINUTE_MS - 1, MINUTE_MS, MINUTE_MS + 1].map(
    (nowMs) => rejected.note(attempt(), INCONSISTENT, nowMs)?.attempts
  )
  expect(announced).toEqual([1, undefined, undefined, 4, undefined])
  expect(rejected.of("g", 16 * MINUTE_MS)).toMatchObject([{ attempts: 5, ageMs: 15 * MINUTE_MS - 1 }])
  expect(rejected.of("g", 16 * MINUTE_MS + 1)).toEqual([])
  expect(rejected.note(attempt(), INCONSISTENT, 17 * MINUTE_MS)).toMatchObject({ attempts: 1 })
})

it("keeps one entry per group, client id, host and error", () => {
  const rejected = new RejectedMembers()
  for (const fields of [{}, { clientId: "d" }, { clientHost: "/i" }, { groupId: "other" }])
    rejected.note(attempt(fields), INCONSISTENT, 0)
  rejected.note(attempt(), FULL, 0)
  expect(rejected.of("g", 0).map(({ attempts }) => attempts)).toEqual([1, 1, 1, 1])
})

it("bounds the entries and the events of a group whose clients keep changing, and spares other groups", () => {
  const rejected = new RejectedMembers()
  rejected.note(attempt({ groupId: "quiet" }), FULL, 0)
  const announced = Array.from({ length: 1_000 }, (_, at) => rejected.note(attempt({ clientId: `${at}` }), FULL, at))
  expect(announced.filter(Boolean)).toHaveLength(5)
  expect(rejected.of("g", 1_000).map(({ clientId }) => clientId)).toEqual(["995", "996", "997", "998", "999"])
  expect(rejected.of("quiet", 1_000)).toHaveLength(1)
})

it("keeps the 100 groups that have last rejected a client, and cuts a client's text", () => {
  const rejected = new RejectedMembers()
  const long = { clientId: "c".repeat(30_000), protocols: [{ name: "p".repeat(30_000), metadata: new Uint8Array() }] }
  for (const groupId of [...Array(100).keys(), 0, 100].map(String))
    rejected.note(attempt({ ...long, groupId }), INCONSISTENT, 0)
  expect(["0", "1", "2", "100"].map((groupId) => rejected.of(groupId, 0).length)).toEqual([1, 0, 1, 1])
  expect(JSON.stringify(rejected.of("0", 0)).length).toBeLessThan(1_000)
})

it("announces at most 50 rejections a minute for all groups, and a skipped one in the next minute", () => {
  const rejected = new RejectedMembers()
  const announced = Array.from({ length: 60 }, (_, at) => rejected.note(attempt({ groupId: `${at}` }), FULL, at))
  expect(announced.filter(Boolean)).toHaveLength(50)
  expect(rejected.note(attempt({ groupId: "59" }), FULL, MINUTE_MS)).toMatchObject({ attempts: 2 })
})

it("puts the coordinator's message before the advice", () => {
  const outcome = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: "RackId can't be empty" }
  expect(new RejectedMembers().note(attempt(), outcome, 0)?.reason).toMatch(/^RackId can't be empty\. Its request/)
})
