import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { BROKERS, ledBy, on, play, requestsOf, withTopics } from "../../../client/test/MemoryCluster.ts"
import { prepare } from "../../src/engine/Engine.ts"
import { deleteGroupsByPrefix } from "../../src/kinds/GroupsByPrefix.ts"

interface Situation {
  readonly prefix?: string
  readonly groupType?: string
  readonly topics?: ReadonlyArray<string>
  readonly errors?: Readonly<Record<string, number>>
  /** The groups that the user may list, but not describe. */
  readonly hidden?: ReadonlyArray<string>
}

function remove(ids: ReadonlyArray<string>, situation: Situation = {}) {
  const { prefix = "g", groupType, topics = [], errors = {}, hidden = [] } = situation
  const homes = new Map(ids.map((id, at) => [id, (at % 3) + 1]))
  const handlers = [
    withTopics(Object.fromEntries(topics.map((name) => [name, ledBy(1)]))),
    on(FindCoordinatorApi, ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({
        key,
        ...BROKERS[homes.get(key)! - 1]!,
        errorCode: hidden.includes(key) ? ErrorCode.GROUP_AUTHORIZATION_FAILED : ErrorCode.NONE
      }))
    })),
    on(ListGroupsApi, (_, node) => ({
      groups: ids
        .filter((id) => homes.get(id) === node)
        .map((groupId) => ({ groupId, groupState: "Empty", groupType: groupType ?? "classic" }))
    })),
    on(DeleteGroupsApi, ({ groupsNames }, node) => ({
      results: groupsNames.map((groupId) => ({
        groupId,
        errorCode: homes.get(groupId) === node ? (errors[groupId] ?? ErrorCode.NONE) : ErrorCode.NOT_COORDINATOR
      }))
    }))
  ]
  const played = play(handlers, (client) =>
    Effect.flatMap(prepare(deleteGroupsByPrefix, client, { prefix }), ({ plan, perform }) =>
      Effect.map(perform, (deletions) => ({ plan, ...deletions }))
    )
  )
  return { ...played.result, batches: requestsOf(played, DeleteGroupsApi).map(({ groupsNames }) => groupsNames) }
}

it("deletes the groups of three coordinators in few batches, with a short plan", () => {
  const { plan, deleted, error, batches } = remove(Array.from({ length: 10_000 }, (_, at) => `g${at}`))
  expect({ deleted, error }).toEqual({ deleted: 10_000, error: undefined })
  expect(Math.max(...batches.map(({ length }) => length))).toBe(500)
  expect(batches.length).toBeLessThan(25)
  expect(JSON.stringify(plan).length).toBeLessThan(2_000)
  expect(plan.warnings).toEqual([expect.stringContaining("only stopped")])
})

it("goes on after a group that has gained a member, is gone already, or may not be deleted", () => {
  const { NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, GROUP_AUTHORIZATION_FAILED } = ErrorCode
  const errors = { g1: GROUP_AUTHORIZATION_FAILED, g2: NON_EMPTY_GROUP, g3: GROUP_ID_NOT_FOUND }
  expect(remove(["g1", "g2", "g3", "g4"], { errors })).toMatchObject({
    deleted: 2,
    active: ["g2"],
    error: { code: GROUP_AUTHORIZATION_FAILED }
  })
})

it("goes on after a group whose coordinator the user may not look up", () => {
  expect(remove(["g1", "g2", "g3", "g4"], { hidden: ["g1", "g2"] })).toMatchObject({
    deleted: 2,
    error: { code: ErrorCode.GROUP_AUTHORIZATION_FAILED }
  })
})

it("says in the plan that the user may delete none of the groups", () => {
  const { plan, deleted } = remove(["g1", "g2"], { hidden: ["g1", "g2"] })
  expect([deleted, plan.findings.map(({ reason }) => reason._tag)]).toEqual([
    0,
    expect.arrayContaining(["not-permitted"])
  ])
})

it("ends with the error of a coordinator that stays unavailable", () => {
  const code = ErrorCode.COORDINATOR_NOT_AVAILABLE
  expect(remove(["g1", "g2"], { errors: { g2: code } })).toMatchObject({ deleted: 1, error: { code } })
})

it.each(["g.a", "g b", "g".repeat(300)])("checks the retries of only the share group with a retry topic: %#", (id) => {
  const topics = [retryTopicOf(id, "jobs")]
  const { batches, deleted } = remove([id, "g2", "g3", "g4"], { groupType: "share", topics })
  expect([batches[0], batches.at(-1), deleted]).toEqual([["g4", "g2", "g3"], [id], 4])
})

it("warns about a group that moves the jobs of a queue", () => {
  const { plan } = remove([`${WAIT_PREFIX}jobs`], { prefix: WAIT_PREFIX.slice(0, 1) })
  expect(plan.findings.map(({ reason }) => reason._tag)).toContain("queue-mover")
})
