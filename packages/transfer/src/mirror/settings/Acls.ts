/** Makes the target's ACLs follow the source's. */

import { authorizerOptions, createAcls, deleteAcls, listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { orRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import { MIRROR_TOPIC, SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  type Acl,
  aclKey,
  EVERY_ACL,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { coversAny } from "../../import/Coverage.ts"
import { deniesWrites, fenceGrants } from "../fence/Fence.ts"
import { fatesOf, isForTopics } from "../fence/Revocations.ts"
import { listAtTarget, withOffsets } from "../groups/GroupList.ts"
import { belongsToCluster } from "../source/SystemTopics.ts"
import { changeEntries, type Entry, isCopy, naming, type Review, readEntries, reviewing } from "../state/Entries.ts"
import type { Follower, Mirror, Topics } from "../state/Mirror.ts"
import { type MirrorReason, named } from "../state/MirrorReason.ts"
import { movedId } from "../state/State.ts"
import { lostPermissions } from "./Lockout.ts"
import { decodeRevoked, encodeRevoked, type Revoked, storedAcl } from "./RevokedAcls.ts"

type Acls = ReadonlyArray<Acl & Entry>

/** The state's key for the last permissions that were revoked, which a cutover names again. */
const REVOKED = "revoked-acls"
const REVOKED_MAX = 100

const entryOf = (acl: Acl): Acl & Entry => ({ ...acl, id: `acl:${aclKey(acl)}`, value: 1 })

const list = (client: KafkaClient): Effect.Effect<Acls, ClientError> =>
  Effect.map(askingFirst(listAcls(client, EVERY_ACL)), (acls) => acls.map(entryOf))

const revokedText = ({ acl, isNarrowed }: Revoked): string => (isNarrowed ? `${acl} (except for what has moved)` : acl)

const isDeny = (acl: Acl): boolean => acl.permission === Permission.DENY
const isAllow = (acl: Acl): boolean => !isDeny(acl)
const isForClients = (acl: Acl): boolean =>
  [Operation.ALL, Operation.READ, Operation.WRITE].some((one) => one === acl.operation)

const isSupported = (acl: Acl): boolean =>
  /^User:./.test(acl.principal) &&
  operationsOf(acl.resourceType).length > 0 &&
  acl.operation >= Operation.ALL &&
  acl.operation <= Operation.TWO_PHASE_COMMIT &&
  (acl.patternType === PatternType.LITERAL || acl.patternType === PatternType.PREFIXED)

export const isPortable = (acl: Acl): boolean => isSupported(acl) && !deniesWrites(acl)

const undo = (command: string): string =>
  `If that only stops the source's clients, undo it after the cutover with "${command}".`

const differencesOf = (selected: Acls, revoked: ReadonlyArray<Revoked>): ReadonlyArray<string> => [
  ...naming(
    "These ACLs are not supported, and are not copied",
    selected.filter((acl) => !isSupported(acl)).map(storedAcl)
  ),
  ...naming(
    "These ACLs would stop all producers, and are not copied",
    selected.filter(deniesWrites).map(storedAcl),
    'To keep one, run "acl add --deny" after the cutover, once other ACLs allow reading that topic.'
  ),
  ...naming(
    "These ACLs deny access in the target too",
    selected.filter(isPortable).filter(isDeny).filter(isForClients).map(storedAcl),
    undo("acl remove --deny")
  ),
  ...naming("These permissions are revoked in the target too", revoked.map(revokedText), undo("acl add"))
]

/** Leaves out the permissions that the operator has added to the target again. */
function stillRevoked(
  revoked: ReadonlyArray<Revoked>,
  target: ReadonlyMap<string, Acl>,
  removed: Acls
): ReadonlyArray<Revoked> {
  if (revoked.length === 0) return revoked
  const held = new Set(Array.from(target.values(), storedAcl))
  for (const acl of removed) held.delete(storedAcl(acl))
  return revoked.filter(({ acl }) => !held.has(acl))
}

const roleDenials = (selected: Acls): ReadonlyArray<MirrorReason> =>
  named("acl-users-unknown", selected.filter((acl) => isDeny(acl) && !acl.principal.startsWith("User:")).map(storedAcl))

const notNarrowed = (acls: Acls): ReadonlyArray<MirrorReason> => named("acls-not-narrowed", acls.map(storedAcl))

/** Returns the mirrored topics, or those that the plan expects, those that are cut over, and all topics of the target. */
export const topicNames = Effect.fnUntraced(function* (
  mirror: Mirror,
  topics: Topics | undefined
): Effect.fn.Return<Record<"mirrored" | "moved" | "present", ReadonlyArray<string>>, ClientError> {
  const read = (client: KafkaClient) =>
    Effect.map(
      client.retry(() => client.metadata(null)),
      (all) => all.topics
    )
  const present = yield* read(mirror.target)
  const moved = new Set(
    present.filter(({ name, topicId }) => movedId(mirror.state, name!, topicId)).map(({ name }) => name!)
  )
  const mirrored =
    topics?.mirrored ??
    (yield* read(mirror.source)).filter(({ name }) => !moved.has(name!) && mirror.wantsTopic(name!, false))
  // A cutover that was killed may have saved the end of a topic without opening it.
  for (const { name } of mirrored) moved.delete(name!)
  return {
    mirrored: mirrored.map(({ name }) => name!).sort(),
    moved: [...moved].sort(),
    present: present.map(({ name }) => name!).sort()
  }
})

const lockout = Effect.fnUntraced(function* (
  mirror: Mirror,
  user: string | undefined,
  present: Acls,
  added: Acls,
  topics: Iterable<string>
): Effect.fn.Return<Review, ClientError> {
  if (added.length === 0) return {}
  const options = yield* orRefusal(authorizerOptions(mirror.target))
  if ("code" in options) return { problems: [{ _tag: "authorizer-unreadable", detail: options.message }] }
  const advice = "Add the user to the target's super.users, or pass --skip acls."
  if (user === undefined) {
    const isRisky = options.allowUnlisted || added.some((acl) => isDeny(acl) && acl.principal === WILDCARD_PRINCIPAL)
    return { differences: isRisky ? [`The source's ACLs may lock the mirror's user out of the target. ${advice}`] : [] }
  }
  const lost = lostPermissions(user, options, present, added, [MIRROR_TOPIC, ...topics])
  return {
    problems: lost.length === 0 ? [] : [{ _tag: "mirror-locked-out", user, names: lost }]
  }
})

/** Sorts the ACLs that the source has removed. `remainders` replace those that are narrowed. */
const revocations = Effect.fnUntraced(function* (
  { target: client }: Mirror,
  gone: Acls,
  target: ReadonlyMap<string, Acl & Entry>,
  names: Record<"mirrored" | "moved" | "present", ReadonlyArray<string>>
): Effect.fn.Return<Record<"removed" | "kept" | "narrowed" | "remainders" | "tooWide", Acls>, ClientError> {
  const needsGroups = names.moved.length > 0 && gone.some(({ resourceType }) => resourceType === ResourceType.GROUP)
  const listed = needsGroups ? yield* withOffsets(client, yield* listAtTarget(client)) : []
  const mirrored = new Set(names.mirrored)
  const groups = listed.map(({ groupId, offsets }) => ({
    groupId,
    isWaiting: offsets.length > 0 && offsets.every(({ topic }) => mirrored.has(topic))
  }))
  const hasRegistry = names.present.includes(SCHEMAS_TOPIC)
  const all = fatesOf(gone, { topics: names.moved, groups, acls: [...target.values()], hasRegistry })
  const fates = all.map(({ acl, rest = [acl] }) => ({ acl, rest: rest.map(entryOf) }))
  const left = new Map(fates.flatMap(({ rest }) => rest).map((acl) => [acl.id, acl]))
  return {
    removed: gone.filter(({ id }) => !left.has(id)),
    kept: gone.filter(({ id }) => left.has(id)),
    narrowed: fates.flatMap(({ acl, rest }) => (rest.length > 0 && !left.has(acl.id) ? [acl] : [])),
    tooWide: all.flatMap(({ acl, rest }) => (rest === undefined ? [acl] : [])),
    remainders: [...left.values()].filter(({ id }) => !target.has(id))
  }
})

const review = Effect.fnUntraced(function* (
  mirror: Mirror,
  user: string | undefined,
  sourceUser: string | undefined,
  topics: Topics | undefined
): Effect.fn.Return<Review, ClientError> {
  const sides = yield* readEntries(mirror, "ACLs", list)
  if (!("source" in sides)) return sides
  const { target } = sides
  const grants = new Set(fenceGrants([...sides.source.values()], sourceUser))
  const source = new Map([...sides.source].filter(([, acl]) => !grants.has(acl)))
  const names = yield* topicNames(mirror, topics)
  const { mirrored, present } = names
  const isMirrored = (acl: Acl) => !isForTopics(acl) || coversAny(acl, mirrored)
  // The target's other topics are cut over, or are its own. An ACL may also precede its topic.
  const follows = (acl: Acl) => isMirrored(acl) || !coversAny(acl, present)
  const selected = [...source.values()].filter(
    (acl) => isMirrored(acl) || (follows(acl) && mirror.wantsTopic(acl.resourceName, false))
  )
  const wanted = selected.filter(isPortable)
  const added = wanted.filter(({ id }) => !target.has(id))
  const gone = [...target.values()].filter((acl) => !source.has(acl.id) && isCopy(mirror, acl) && follows(acl))
  const { removed, kept, narrowed, remainders, tooWide } = yield* revocations(mirror, gone, target, names)
  const { differences = [], problems = [] } = yield* lockout(mirror, user, [...target.values()], added, mirrored)
  const granted = new Set(wanted.map(storedAcl))
  const earlier = mirror.state.get(REVOKED, Schema.Array(Schema.String)) ?? []
  const latest = removed
    .filter(isAllow)
    .filter(isForClients)
    .map((acl) => encodeRevoked({ acl: storedAcl(acl), isNarrowed: narrowed.includes(acl) }))
  const revoked = Array.from(new Set([...earlier, ...latest]), decodeRevoked).filter(({ acl }) => !granted.has(acl))
  const create = (acls: Acls) => changeEntries(mirror, target, "set", acls, (some) => createAcls(mirror.target, some))
  const remove = (acls: Acls) =>
    changeEntries(mirror, target, "remove", acls, (some) => deleteAcls(mirror.target, some))
  const copies = new Set(mirrored)
  const others = present.filter((name) => !copies.has(name) && !belongsToCluster(name) && name !== SCHEMAS_TOPIC)
  const changed = [...added, ...removed].filter(isForTopics)
  const wide = changed.filter((acl) => coversAny(acl, others))
  const unchecked = changed.length === 0 || (yield* seesWhole(mirror.target, "topics")) ? [] : changed
  return {
    counts: { acls: wanted.length },
    problems: [...problems, ...notNarrowed(tooWide)],
    differences: [
      ...differences,
      ...differencesOf(selected, stillRevoked(revoked, target, removed)),
      ...naming("The ACLs that allow everything but write on these topics count as a fence, and are not copied", [
        ...new Set([...grants].filter(isMirrored).map(({ resourceName }) => resourceName))
      ]),
      ...naming("Copying or removing these ACLs also affects topics that are not mirrored", wide.map(storedAcl)),
      ...naming(
        "Copying or removing these ACLs may also affect topics that the target hides from you",
        unchecked.map(storedAcl)
      )
    ],
    unknowns: [...roleDenials(selected), ...named("acls-kept", [...kept, ...remainders].map(storedAcl))],
    // Access is narrowed before it is widened.
    apply: Effect.gen(function* () {
      yield* mirror.state.set([
        [REVOKED, revoked.length > 0 ? revoked.slice(-REVOKED_MAX).map(encodeRevoked) : undefined]
      ])
      yield* create(remainders)
      yield* remove(removed.filter(isAllow))
      if (problems.length > 0) return
      yield* create(added.filter(isDeny))
      yield* create(added.filter(isAllow))
      yield* remove(removed.filter(isDeny))
    })
  }
})

/** `user` and `sourceUser` are the mirror's users in the target and in the source, if they are known. */
export const aclFollower = (mirror: Mirror, user?: string, sourceUser?: string): Follower => ({
  ...reviewing(mirror, (topics) => review(mirror, user, sourceUser, topics)),
  protectsRecords: true
})
