/** For each kind of plan, how a seed chooses a change, and what the fields of its effects state. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { MEMBERSHIP_CONFIG } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { lettersGroupOf } from "@chronik-effect/core/model/LettersGroup.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { Change, ChangeOf, PlanEffect } from "@chronik-effect/plans/engine/Plan.ts"
import type { KINDS } from "@chronik-effect/plans/kinds/Kinds.ts"
import { put, recordOf } from "../archive/ArchiveClients.ts"
import { DEAD_LETTERS, SHARE_GROUP } from "../clients/ShareWorld.ts"
import { HOUR_MS } from "../expiry/Ledger.ts"
import type { Account } from "./Account.ts"
import { configCase } from "./ConfigCase.ts"
import { GROUPS, RETRIES, type SeededCluster, SPARE, SUBJECTS, TOPICS, USERS, WAITING } from "./SeededCluster.ts"
import { nodesIn } from "./Snapshot.ts"

export type Call = Change["call"] | keyof typeof KINDS

export interface Case<C extends Change = Change> {
  /** By default, every fourth seed has three nodes, and the others have one. */
  readonly nodes?: number
  /** The number of changes in a run, if the default does not fit. */
  readonly rounds?: number
  /** Prepares what the change needs, and returns the change. */
  choose(world: SeededCluster): Omit<C, "call">
  check(effect: PlanEffect, account: Account, change: C): void
}

const offsetPath = ({ group, topic, partition }: PlanEffect): string => `groups/${group}/offsets/${topic}/${partition}`
const logPath = ({ topic, partition }: PlanEffect): string => `topics/${topic}/${partition}`

const moveReplicas: Case["check"] = (effect, account) => account.moves(`${logPath(effect)}/replicas`, effect)

const abortsRecord: Case["check"] = (effect, account) => {
  const path = logPath(effect)
  account.moves(`${path}/end`, { to: Number(account.before.get(`${path}/end`)) + 1 })
  account.moves(`${path}/records/${effect.from}`, { to: null })
  if (account.before.get(`${path}/open`) === effect.from) account.deletes(`${path}/open`)
}

/** The effects name only a principal, so each must stand for one of its ACLs. */
const changeAcl: Case["check"] = ({ name }, account) => {
  const { before, after, plan } = account
  const [larger, smaller] = plan.change.call === "createAcls" ? [after, before] : [before, after]
  const own = larger.under("acls").filter((path) => path.endsWith("/principal") && larger.get(path) === name)
  const changed = own.filter((path) => smaller.get(path) === undefined)
  for (const path of changed) account.covers(path.slice(0, -"/principal".length))
  account.equal(`the ACLs of ${name}`, plan.effects.filter((one) => one.name === name).length, changed.length)
}

/** Creates some users, and returns a name that may be among them. */
function createUsers(world: SeededCluster): string {
  for (const user of world.some(USERS)) world.call((admin) => admin.SetPassword({ user, password: "first" }))
  return world.random.pick(USERS)
}

/** Adds a version to each subject, and returns one. The records are written directly, because parsers load asynchronously. */
function registerSchemas(world: SeededCluster): string {
  if (!world.image.topic(SCHEMAS_TOPIC))
    world.call((admin) => admin.CreateTopic({ topic: SCHEMAS_TOPIC, configs: { "cleanup.policy": "compact" } }))
  const version = ++world.schemaVersions
  for (const subject of SUBJECTS) {
    const schema = JSON.stringify({ type: "fixed", name: "Event", size: version })
    const key = JSON.stringify({ keytype: "SCHEMA", subject, version, magic: 1 })
    const value = JSON.stringify({ subject, version, id: version, schema, deleted: false })
    world.ask((kafka) => put(kafka, SCHEMAS_TOPIC, recordOf(key, value)))
  }
  return world.random.pick(SUBJECTS)
}

/** A permanent deletion follows a soft one, whose versions a snapshot no longer has. */
const deleteVersions: Case<ChangeOf<"deleteSubject" | "deleteSchemaVersion">>["check"] = (effect, account, change) => {
  const path = `subjects/${effect.name}`
  const deleted = account.covers(`${path}/versions${"version" in change ? `/${change.version}` : ""}`)
  if (!change.permanent) account.equal(`the deleted versions of ${effect.name}`, effect.count, deleted.length)
  if (account.after.under(path).length === 0) account.covers(path)
}

export const CASES: { readonly [C in Call]: Case<ChangeOf<C>> } = {
  alterConfigs: configCase,
  deleteTopic: {
    choose: ({ random }) => ({ topic: random.pick([...TOPICS, RETRIES, DEAD_LETTERS]) }),
    check: ({ kind, topic, group, count }, account) => {
      const { before } = account
      if (kind === "jobs")
        return account.equal("the waiting jobs", count, before.under(`topics/${WAITING}/1/records`).length)
      const path = kind === "records" ? `topics/${topic}` : `groups/${group}/offsets/${topic}`
      account.equal(`the count of ${path}`, count, kind === "records" ? before.size(topic!) : before.under(path).length)
      account.deletes(path)
    }
  },
  deleteRecords: {
    choose: (world) => {
      const topic = world.random.pick([...TOPICS, RETRIES])
      const offsetIn = (partition: number) => ({ partition, offset: world.random.pick([-1, world.random.below(12)]) })
      return { topic, offsets: world.some(world.partitions(topic)).map(offsetIn) }
    },
    check: (effect, account) => account.trims(effect)
  },
  addPartitions: {
    choose: ({ random }) => ({ topic: random.pick(TOPICS), partitions: random.between(2, 4) }),
    check: (effect, account) => {
      account.moves(`topics/${effect.topic}/partitions`, effect)
      for (let partition = Number(effect.from); partition < Number(effect.to); partition++)
        account.covers(logPath({ ...effect, partition }))
    }
  },
  resetGroup: {
    choose: ({ random, hosts }) => ({
      group: random.pick([...GROUPS, "fresh"]),
      to: random.pick<ChangeOf<"resetGroup">["to"]>([
        "earliest",
        "latest",
        { offset: random.below(20) },
        { shift: random.between(-5, 5) },
        { timeMs: hosts.trueMs - random.below(100) * HOUR_MS }
      ]),
      topics: random.chance(0.5) ? undefined : [{ topic: random.pick(TOPICS) }]
    }),
    check: (effect, account) => {
      const { start, end } = account.before.logs(effect.topic!)[effect.partition!]!
      const from = Math.min(end, Math.max(start, Number(effect.from ?? effect.to)))
      account.moves(offsetPath(effect), effect)
      account.equal("the skipped or repeated records", effect.count, Math.abs(Number(effect.to) - from))
      if (!account.before.get(`groups/${effect.group}/type`)) account.covers(`groups/${effect.group}/type`)
    }
  },
  deleteOffsets: {
    choose: ({ random }) => ({
      group: random.pick(GROUPS),
      topic: random.pick(["events", "jobs", random.pick(TOPICS)]),
      partitions: random.pick([undefined, undefined, [0]])
    }),
    check: (effect, account) => account.moves(offsetPath(effect), effect)
  },
  deleteGroup: {
    choose: ({ random }) => ({ group: random.pick(GROUPS) }),
    check: (effect, account) => {
      if (effect.kind === "records") return account.trims(effect)
      if (effect.topic !== undefined) return account.moves(offsetPath(effect), effect)
      account.deletes(`groups/${effect.group}/type`)
    }
  },
  discard: {
    choose: (world) => {
      if (world.random.chance(0.5)) world.write(DEAD_LETTERS)
      return {
        group: SHARE_GROUP,
        ...(world.random.chance(0.3) ? { all: true } : { id: `0:${world.random.below(9)}` })
      }
    },
    check: ({ topic, count }, account) => {
      account.equal("the dead jobs", count, account.covers(`topics/${topic}/dead`).length)
      // The letters of discarded jobs are no longer held.
      account.covers(`groups/${lettersGroupOf(topic!)}`)
      account.losesRecords(`topics/${topic}`)
    }
  },
  abortTransaction: {
    choose: (world) => {
      const topic = world.random.pick(["events", "table", "tiered", "jobs"])
      return { topic, partition: 0, offset: world.openTransaction(topic, { hangs: world.random.chance(0.7) }) }
    },
    check: abortsRecord
  },
  terminateTransaction: {
    choose: (world) => {
      const id = world.nextWriterId()
      world.openTransaction(world.random.pick(["events", "table", "tiered", "jobs"]), { hangs: false, id })
      return { transactionalId: id }
    },
    check: (effect, account, change) => {
      if (effect.kind === "records") abortsRecord(effect, account, change)
    }
  },
  deleteUser: {
    choose: (world) => ({ user: createUsers(world) }),
    check: ({ name }, account) => account.deletes(`scramUsers/${name}`)
  },
  setPassword: {
    choose: (world) => ({ user: createUsers(world), password: "second" }),
    check: ({ name }, account) => account.equal("a new password", true, account.covers(`scramUsers/${name}`).length > 0)
  },
  expireDelegationToken: {
    choose: (world) => ({
      tokenId: world.call((admin) => admin.CreateDelegationToken({ owner: "User:alice" })).tokenId,
      periodMs: world.random.pick([undefined, HOUR_MS, 100 * HOUR_MS])
    }),
    check: ({ name }, account, { tokenId, periodMs = 0 }) => {
      const { before, after } = account
      account.covers(`delegationTokens/${tokenId}`)
      account.equal("the owner", name, before.image.delegationToken(tokenId)?.owner)
      const expiresMs = after.image.delegationToken(tokenId)?.expiresMs ?? 0
      account.equal("the token expires in time", true, expiresMs <= after.timeMs + periodMs)
    }
  },
  createAcls: { choose: (world) => ({ acls: [world.acl(), world.acl()] }), check: changeAcl },
  deleteAcls: { choose: (world) => ({ acls: [world.acl(), world.acl()] }), check: changeAcl },
  alterQuotas: {
    choose: ({ random }) => {
      const [one, other] = random.shuffle(["producer_byte_rate", "consumer_byte_rate"] as const satisfies Array<string>)
      const set = { [one!]: random.pick([5_000, 9_000]) }
      return { entity: { user: random.pick(USERS) }, set, reset: random.chance(0.5) ? [other!] : [] }
    },
    check: (effect, account, { entity }) => {
      const path = `clientQuotas/${JSON.stringify([["user", entity.user]])}`
      account.covers(`${path}/entity`)
      account.moves(`${path}/values/${effect.name}`, effect)
    }
  },
  updateFeature: {
    choose: ({ random }) => ({ feature: "share.version", level: random.between(1, 2), downgrade: random.chance(0.8) }),
    check: (effect, account) => account.moves(`features/${effect.name}`, effect)
  },
  finishUpgrade: {
    rounds: 1,
    choose: (world) => {
      world.upgrade()
      return {}
    },
    check: (effect, account) => account.moves(effect.name!, effect)
  },
  reassign: {
    nodes: SPARE,
    choose: (world) => {
      const { random, image } = world
      const moving = TOPICS.find((name) => image.topic(name)!.partitions[0]!.target.length > 0)
      const replicas =
        moving && random.chance(0.5) ? null : world.some([1, 2, 3, 4, ...random.pick([[], [], [], [1], [9]])])
      return { topic: moving ?? random.pick(TOPICS), partitions: random.pick([undefined, [0]]), replicas }
    },
    check: (effect, account, change) => {
      const { move } = account.before.image.topic(effect.topic!)!.partitions[effect.partition!]!
      moveReplicas(change.replicas === null ? { ...effect, to: move?.original.join() } : effect, account, change)
    }
  },
  setReplicationFactor: {
    nodes: SPARE,
    choose: ({ random }) => ({ topic: random.pick(TOPICS), replicationFactor: random.between(1, 4) }),
    check: moveReplicas
  },
  spreadReplicas: { nodes: SPARE, choose: () => ({}), check: moveReplicas },
  removeNode: {
    nodes: SPARE,
    rounds: 1,
    choose: ({ random, scene }) => {
      scene.cluster.leaving = random.between(2, 3)
      return { node: scene.cluster.leaving, fewerReplicas: random.chance(0.5) }
    },
    check: ({ topic, count }, account, { node, fewerReplicas }) => {
      const { before, after } = account
      account.covers(`brokerConfigs/${node}/${MEMBERSHIP_CONFIG}`)
      if (topic === undefined) return account.deletes(`nodes/${node}`)
      const held = before
        .under(`topics/${topic}`)
        .filter((path) => path.endsWith("/replicas") && nodesIn(before.get(path)).includes(node))
      account.equal(`the lost replicas of ${topic}`, count, held.length)
      for (const path of held) {
        const [from, to] = [nodesIn(before.get(path)), nodesIn(after.get(path))]
        account.covers(path)
        account.equal(
          `the nodes that leave ${path}`,
          [node],
          from.filter((one) => !to.includes(one))
        )
        if (!fewerReplicas) account.equal(`the count of ${path}`, from.length, to.length)
      }
    }
  },
  forgetNode: {
    nodes: SPARE,
    rounds: 1,
    choose: (world) => {
      const node = world.scene.cluster.node(SPARE)
      if (node.up) world.stop(SPARE)
      node.retired = true
      return { node: SPARE }
    },
    check: (_, account, { node }) => account.deletes(`nodes/${node}`)
  },
  resetPartition: {
    nodes: SPARE,
    rounds: 1,
    choose: (world) => {
      const [topic, node] = ["single", world.scene.cluster.node(SPARE)]
      world.settle()
      world.create(topic, [[SPARE], [1]])
      const offsets = [0, 1].map((partition) => ({ topic, partition, offset: world.random.below(3) }))
      world.ask((kafka) => setGroupOffsets(kafka, "billing", offsets))
      world.stop(SPARE)
      node.wipe()
      node.settings = { ...node.settings, acceptedLoss: [`${topic}:0`] }
      world.settle()
      return { topic, partition: 0 }
    },
    check: (effect, account) => {
      if (effect.kind === "offsets") return account.moves(offsetPath(effect), effect)
      for (const bound of ["start", "end"]) account.moves(`${logPath(effect)}/${bound}`, { from: null, to: 0 })
    }
  },
  deleteSubject: {
    nodes: 1,
    choose: (world) => ({ subject: registerSchemas(world), permanent: world.random.chance(0.3) }),
    check: deleteVersions
  },
  deleteSchemaVersion: {
    nodes: 1,
    choose: (world) => ({
      subject: registerSchemas(world),
      version: world.random.between(1, 3),
      permanent: world.random.chance(0.3)
    }),
    check: deleteVersions
  },
  setCompatibility: {
    nodes: 1,
    choose: (world) => ({
      subject: registerSchemas(world),
      compatibility: world.random.pick(["NONE", "BACKWARD", "FULL"] as const)
    }),
    check: (effect, account) => account.moves(`subjects/${effect.name}/compatibility`, effect)
  }
}
