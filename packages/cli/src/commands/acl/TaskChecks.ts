/** Finds the mistakes in `acl add` that would leave one team's jobs open to another. */

import { isDeepStrictEqual } from "node:util"
import { listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { patternOf } from "@chronik-effect/client/jobs/Exposure.ts"
import { checkExposure } from "@chronik-effect/client/jobs/ExposureCheck.ts"
import {
  type Acl,
  EVERY_ACL,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { type CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { note, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { wordsOf } from "./Arguments.ts"

const TOPIC_GRANTS = { ...EVERY_ACL, resourceType: ResourceType.TOPIC, permission: Permission.ALLOW }

/** A team has `all` on its prefix. An overlap with another such prefix is a mistake, unless both users are in one team. */
const checkOwners = Effect.fnUntraced(function* (
  parsed: Parsed,
  client: KafkaClient,
  added: ReadonlyArray<Acl>
): Effect.fn.Return<void, ClientError | CliFailure> {
  const owns = (acl: Acl): boolean => acl.operation === Operation.ALL && acl.patternType === PatternType.PREFIXED
  const claims = added.filter((acl) => owns(acl) && parsed.flags.get("topic")!.includes(patternOf(acl)))
  if (claims.length === 0) return
  const owners = (yield* listAcls(client, TOPIC_GRANTS)).filter(owns)
  for (const claim of claims) {
    const other = owners.find(
      ({ principal, resourceName }) =>
        principal !== claim.principal &&
        (resourceName.startsWith(claim.resourceName) || claim.resourceName.startsWith(resourceName))
    )
    if (other === undefined) continue
    const fact = `${other.principal} has "all" on the topics ${patternOf(other)}, which overlap with ${patternOf(claim)}.`
    if (!isSet(parsed, "yes"))
      return yield* Effect.fail(
        usage(`No ACL was added. ${fact} Choose another prefix, or pass --yes if both users should have these topics.`)
      )
    warn(fact)
  }
})

/** The names of copies contain separators, so a prefix such as `orders-*` also covers the copies of `orders`. */
export const checkTasks = Effect.fnUntraced(function* (
  parsed: Parsed,
  client: KafkaClient,
  acls: ReadonlyArray<Acl>
): Effect.fn.Return<void, ClientError | CliFailure> {
  const { tasks } = wordsOf(parsed)
  if (tasks.includes("consume") && !parsed.flags.has("group")) note("A consumer that joins a group also needs --group.")
  if (tasks.every((task) => task === "produce" || task === "consume")) return
  const added = acls.filter(({ resourceType }) => resourceType === ResourceType.TOPIC)
  yield* checkOwners(parsed, client, added)
  for (const { reason, message } of yield* checkExposure(client, added)) {
    const cause = added.find((acl) =>
      isDeepStrictEqual(reason.acl, { principal: acl.principal, pattern: patternOf(acl) })
    )
    if (cause === undefined) {
      warn(message)
      continue
    }
    const [subject, advice] =
      patternOf(cause) === reason.copy
        ? [`${reason.copy} also`, "Use a group and a dead-letter topic that no other team has"]
        : [
            `${patternOf(cause)} includes ${reason.copy}. That topic`,
            "Name the topics and groups in full, use a longer prefix"
          ]
    return yield* Effect.fail(
      usage(
        `No ACL was added, because ${subject} has jobs of ${reason.topic}, which ${reason.principal} may not read. ` +
          `${advice}, or grant that topic too.`
      )
    )
  }
})
