/** The rows of the permission matrix at the guards alone, and the forms of a request that need a row. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { type Field, type Fields, NO_VERSIONS } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { changeOf } from "@chronik-effect/server/handlers/access/Changes.ts"
import { expect, it } from "vitest"
import { Fixture } from "../../../../../test/access/matrix/Fixture.ts"
import { aclOf, trialsOf } from "../../../../../test/access/matrix/Grants.ts"
import type { KafkaRow } from "../../../../../test/access/matrix/KafkaRow.ts"
import {
  decidesOnRequest,
  denialOf,
  KAFKA_ROWS,
  titleOf,
  versionsOf
} from "../../../../../test/access/matrix/KafkaRows.ts"
import { apiNamed, errorsIn } from "../../../../../test/access/matrix/SecuredNode.ts"
import { accessOf, checkWith, image, onWire } from "./GuardCheck.ts"

const fixtureOf = ({ given = [] }: KafkaRow): Fixture =>
  Object.assign(
    new Fixture(undefined as never),
    { topic: given.includes("topic") ? "a" : "new", group: "g", transaction: "t" },
    { topicId: image.topic("a")!.topicId, member: { groupId: "g", memberId: "m", generationId: 1 } }
  )

const requestOf = (row: KafkaRow, version: number): object =>
  onWire(apiNamed(row.api).request, version, row.request(fixtureOf(row), version))

/** A guard takes a denied part out of the request, which then has fewer values. */
const leavesOf = (value: unknown): number =>
  typeof value === "object" && value !== null ? Object.values(value).reduce((sum, one) => sum + leavesOf(one), 0) : 1

for (const row of KAFKA_ROWS.filter(decidesOnRequest)) {
  it(titleOf(row.api, row), () => {
    const api = apiNamed(row.api) as Api<object, object>
    const f = fixtureOf(row)
    const { basic, single } = trialsOf(row.needs)
    const versions = versionsOf(row)
    for (const version of versions) {
      const request = requestOf(row, version)
      const handled = { errorCode: 0, groups: [{ errorCode: 0 }], transactionStates: [{}] }
      const wrong = [...basic, ...(version === versions.at(-1) ? single : [])].flatMap(({ grants, lacks }) => {
        const acls = [...new Set(grants)].map((grant) => ({ ...aclOf(grant, f), principal: "User:*" }))
        const access = accessOf(version, acls)
        const { request: passed, response } = checkWith(access, api, request, handled)
        const denial = lacks ? denialOf(row, lacks) : row.allowed?.match(/.*AUTHORIZATION.*/)?.[0]
        const actual = {
          errors: errorsIn(response).join(),
          isAudited: access.denials.length > 0,
          reachesHandler: passed !== undefined && leavesOf(passed) >= leavesOf(request)
        }
        const expected = { errors: denial ?? "", isAudited: denial !== undefined, reachesHandler: denial === undefined }
        return JSON.stringify(actual) === JSON.stringify(expected) ? [] : [{ version, grants, actual, expected }]
      })
      expect(wrong).toEqual([])
    }
  })
}

it("an API says that it changes something if a row or the audit log sees a change, or it needs more than to look", () => {
  const LOOKS = /^(DESCRIBE|READ|CLUSTER_ACTION)/
  for (const [name, rows] of Map.groupBy(KAFKA_ROWS, ({ api }) => api)) {
    const { key, changesState } = apiNamed(name)
    const needsMore = rows.some(({ needs }) => needs.flat().some((need) => !LOOKS.test(need)))
    const isChange = rows.some(({ changes }) => changes) || changeOf(key) !== undefined || needsMore
    // Metadata can create a topic, and a heartbeat prolongs a session.
    const isException = ["Metadata", "Heartbeat"].includes(name)
    expect(changesState, name).toBe(isChange !== isException)
  }
})

/** These fields can be null, or are lists in a read, but they select no resources. */
const SELECTS_NOTHING: ReadonlySet<string> = new Set(
  `assignments clusterId committedMetadata configs forgottenTopicsData groupInstanceId instanceId memberId protocolName
  protocolType rackId reason serverAssignor value ShareFetch.groupId ShareAcknowledge.groupId
  AlterPartitionReassignments.replicas ConsumerGroupHeartbeat.topicPartitions`.split(/\s+/)
)

type Form = "null" | "given" | "by id"

/** Returns the forms that a field can have, and that a guard may treat differently. */
function formsOf(api: Api, name: string, { type, nullable }: Field<unknown>): ReadonlyArray<Form> {
  if (name === "topicId") return ["by id"]
  if (nullable !== NO_VERSIONS && (type.kind === "array" || type.kind === "string")) return ["null", "given"]
  return type.kind === "array" && !api.changesState && name in api.request.fields ? ["given"] : []
}

const hasForm = (value: unknown, form: Form): boolean => {
  if (form === "by id") return value !== ZERO_UUID
  return form === "null" ? value === null : value !== null && (value as string | Array<unknown>).length > 0
}

/** Returns the forms that none of the values has. */
const missingForms = (api: Api, fields: Fields, values: ReadonlyArray<object>, path: string): ReadonlyArray<string> =>
  Object.entries(fields).flatMap(([name, field]) => {
    if (SELECTS_NOTHING.has(name) || SELECTS_NOTHING.has(`${api.name}.${name}`)) return []
    const own = values.map((value) => Reflect.get(value, name))
    const missing = formsOf(api, name, field).filter((form) => !own.some((value) => hasForm(value, form)))
    const inner = field.type.kind === "array" ? field.type.element : field.type
    const items = own.flat().filter((item) => item !== null)
    return [
      ...missing.map((form) => `${path}.${name} ${form}`),
      ...(inner.kind === "struct" ? missingForms(api, inner.fields, items, `${path}.${name}`) : [])
    ]
  })

it("the matrix has a row for each form of a list: all, chosen, by a pattern, and by id", () => {
  const missing = [...Map.groupBy(KAFKA_ROWS, ({ api }) => apiNamed(api))].flatMap(([api, rows]) => {
    const requests = rows.flatMap((row) => versionsOf(row).map((version) => requestOf(row, version)))
    return missingForms(api, api.request.fields, requests, api.name)
  })
  expect(missing).toEqual([])
})
