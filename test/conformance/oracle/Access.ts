/**
 * Compares both brokers with an authorizer enabled. A client calls every shared API in every version, first with no
 * permissions, then with permissions for some names, then with all.
 *
 * Without SASL, every client is User:ANONYMOUS, so the ACLs distinguish clients by their loopback source address. The
 * default address is allowed everything by the first ACLs, because the brokers also connect to themselves from it. With
 * SASL (`ScramUsers.ts`), the two clients are User:admin and User:guest.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { DescribeAclsApi } from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { DeleteAclsApi } from "@chronik-effect/core/protocol/messages/31_DeleteAcls.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { SAMPLES } from "./AccessSamples.ts"
import type { Findings } from "./Findings.ts"
import { Run } from "./Run.ts"
import { createUsers, enableAuthentication, sendUnauthenticated } from "./ScramUsers.ts"
import type { Side } from "./Wire.ts"

export const AUTHORIZED: Readonly<Record<string, string>> = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  // Lets the test create the first ACLs.
  "allow.everyone.if.no.acl.found": "true"
}

/** A client that calls every API, and how the ACLs identify it. */
interface Guest {
  /** The name of its connection. */
  readonly on: string
  readonly principal: string
  readonly host: string
}

const GUEST: Guest = { on: "127.0.0.2 guest", principal: "User:ANONYMOUS", host: "127.0.0.2" }
const DEFAULT_CLIENT: Guest = { ...GUEST, on: "main", host: "127.0.0.1" }
const USER: Guest = { on: "guest", principal: "User:guest", host: "*" }
const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = ResourceType
const NAMED = [TOPIC, GROUP, TRANSACTIONAL_ID]

interface Right {
  readonly resourceType: number
  readonly resourceName: string
}

const EVERYTHING: ReadonlyArray<Right> = [
  { resourceType: CLUSTER, resourceName: "kafka-cluster" },
  ...NAMED.map((resourceType) => ({ resourceType, resourceName: "*" }))
]

const creation = ({ principal, host }: Guest, right: Right) => ({
  ...right,
  resourcePatternType: 3,
  principal,
  host,
  operation: 2,
  permissionType: 3
})

const aclsOf = ({ principal, host }: Guest) => ({
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: principal,
  hostFilter: host,
  operation: 1,
  permissionType: 1
})

class Scenario {
  readonly run: Run
  readonly names: ReadonlyArray<string>
  readonly #ids = new Map<string, string>()

  constructor(run: Run, names: ReadonlyArray<string>) {
    this.run = run
    this.names = names
  }

  /** Creates a topic, a group and a transactional id for each name. */
  async prepare(): Promise<void> {
    const { run } = this
    // Uses up Kafka's first producer id, 0, which error responses also use to mean "none".
    const first = { transactionalId: null, transactionTimeoutMs: 10_000 }
    await run.waitUntil("the first producer", InitProducerIdApi, first, ({ errorCode }) => errorCode === 0, 4)
    for (const name of this.names) {
      // The sample records are old, so Kafka's first retention check would delete them.
      const topic = { name, numPartitions: 1, replicationFactor: 1, configs: [{ name: "retention.ms", value: "-1" }] }
      const { response } = await run.ask(CreateTopicsApi, { topics: [topic], timeoutMs: 20_000 }, { version: 7 })
      this.#ids.set(name, response!.topics[0]!.topicId)
      for (const keyType of [0, 1]) {
        const asked = { keyType, coordinatorKeys: [name] }
        await run.waitUntil(
          "a coordinator",
          FindCoordinatorApi,
          asked,
          ({ coordinators }) => coordinators[0]!.errorCode === 0,
          4
        )
      }
      await this.createClassicGroup(name)
      const producer = { transactionalId: name, transactionTimeoutMs: 10_000 }
      await run.waitUntil("a producer", InitProducerIdApi, producer, ({ errorCode }) => errorCode === 0, 4)
    }
  }

  private async createClassicGroup(name: string): Promise<void> {
    const commit = { groupId: name, topics: [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }] }
    await this.run.waitUntil(
      "a commit",
      OffsetCommitApi,
      commit,
      ({ topics }) => topics[0]!.partitions[0]!.errorCode === 0,
      8
    )
  }

  private async createShareGroup(name: string): Promise<void> {
    const topics = [{ topicName: name, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    await this.run.ask(AlterShareGroupOffsetsApi, { groupId: name, topics })
  }

  private async deleteGroups(): Promise<void> {
    await this.run.waitUntil("the groups are deleted", DeleteGroupsApi, { groupsNames: this.names }, ({ results }) =>
      results.every(({ errorCode }) => errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
    )
  }

  async allow(who: Guest, rights: ReadonlyArray<Right>): Promise<void> {
    await this.run.ask(CreateAclsApi, { creations: rights.map((right) => creation(who, right)) })
    await this.waitForAcls(who, rights.length)
  }

  async revoke(who: Guest): Promise<void> {
    await this.run.ask(DeleteAclsApi, { filters: [aclsOf(who)] })
    await this.waitForAcls(who, 0)
  }

  /** Waits for the ACLs, which a Kafka broker sees a moment after its controller. */
  private async waitForAcls(who: Guest, count: number): Promise<void> {
    await this.run.waitUntil(
      `${count} ACLs`,
      DescribeAclsApi,
      aclsOf(who),
      ({ resources }) => resources.reduce((sum, { acls }) => sum + acls.length, 0) === count
    )
  }

  /** Calls every API as this client. For the share APIs, the groups are replaced by share groups with the same names. */
  async callAll(guest: Guest): Promise<void> {
    await this.call(guest, false)
    await this.deleteGroups()
    for (const name of this.names) await this.createShareGroup(name)
    await this.call(guest, true)
    await this.deleteGroups()
    for (const name of this.names) await this.createClassicGroup(name)
  }

  private async call({ on }: Guest, shareApis: boolean): Promise<void> {
    for (const [key, sample] of SAMPLES) {
      const api = apis.get(key)!
      const offered = this.run.offered.get(key)
      if (offered === undefined || api.name.includes("Share") !== shareApis) continue
      for (let version = offered.min; version <= Math.min(offered.max, sample.maxVersion ?? 99); version++) {
        if (!api.serves(version)) continue
        for (const name of this.names) {
          const request = sample.request(name, version, this.#ids)
          await this.run.ask(api, request, { version, on })
        }
      }
    }
  }
}

export const runAccessScenario = async (sides: {
  readonly kafka: Side
  readonly ours: Side
  readonly findings: Findings
  /** A tag that is included in every resource name. */
  readonly tag: string
  /** The SASL port of each side. */
  readonly logins?: { readonly kafka: number; readonly ours: number } | undefined
}): Promise<void> => {
  const run = new Run(1, new Prng(1), sides.kafka, sides.ours, sides.findings)
  await run.negotiateVersions()
  const guest = sides.logins === undefined ? GUEST : USER
  if (sides.logins !== undefined) {
    await createUsers(run)
    await Promise.all([
      enableAuthentication(sides.kafka, sides.logins.kafka),
      enableAuthentication(sides.ours, sides.logins.ours)
    ])
    await sendUnauthenticated(run)
  }
  const [mine, other] = [`mine${sides.tag}`, `other${sides.tag}`]
  const scenario = new Scenario(run, [mine, other])
  await scenario.prepare()
  if (sides.logins === undefined) await scenario.allow(DEFAULT_CLIENT, EVERYTHING)
  await scenario.callAll(guest)
  const some = NAMED.map((resourceType) => ({ resourceType, resourceName: mine }))
  await scenario.allow(guest, some)
  await scenario.callAll(guest)
  await scenario.revoke(guest)
  await scenario.allow(guest, EVERYTHING)
  await scenario.callAll(guest)
}
