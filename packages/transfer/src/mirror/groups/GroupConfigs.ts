/** Copies the configs that are set on the source's groups. A value that is set here stays. */

import { alterConfigs, RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ifOffered, isRefusal, NOT_OFFERED } from "@chronik-effect/client/connection/Refusal.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import * as Effect from "effect/Effect"
import { ownConfigs, SET_ON_GROUP } from "../../backup/ShareGroupConfigs.ts"
import type { Mirror } from "../state/Mirror.ts"
import { failureOf, type MirrorReason, mirrorText } from "../state/MirrorReason.ts"
import { type Group, isShare, PIPELINED } from "./GroupList.ts"

const UNREPORTED =
  'The configs of groups are unknown, because the source does not report them. If a group has any, such as share.auto.offset.reset, set them in the target with "config alter group".'

/** A failure is a problem only for a share group, whose configs decide which records it gets. */
export const copyGroupConfigs = Effect.fnUntraced(function* (
  { source, target }: Mirror,
  groups: ReadonlyArray<Group>,
  validateOnly: boolean
): Effect.fn.Return<{ differences: ReadonlyArray<string>; problems: ReadonlyArray<MirrorReason> }, ClientError> {
  const differences: Array<string> = []
  const problems: Array<MirrorReason> = []
  const shares = new Set(groups.filter(isShare).map(({ groupId }) => groupId))
  const resources = groups
    .filter((group) => isShare(group) || group.groupType.toLowerCase() === "consumer")
    .map(({ groupId }) => ({ resourceType: RESOURCE_TYPES.group, resourceName: groupId, configurationKeys: null }))
  if (resources.length === 0) return { differences, problems }
  const response = yield* source.at(toAny(), (at) => ifOffered(at.request(DescribeConfigsApi, { resources })))
  const results = response?.results.filter(({ errorCode }) => !NOT_OFFERED.has(errorCode)) ?? []
  if (results.length < resources.length) differences.push(UNREPORTED)
  const copy = Effect.fnUntraced(function* ({ resourceName: id, errorCode, configs }: (typeof results)[number]) {
    if (errorCode !== ErrorCode.NONE)
      return yield* brokerError(
        errorCode,
        `The source's configs of group ${id}`,
        "reading them needs DescribeConfigs on the group."
      )
    const set = configs.filter(({ configSource }) => configSource === SET_ON_GROUP)
    const current = set.length === 0 ? {} : yield* ownConfigs(target, id)
    const changes = set.flatMap(({ name, value }) => {
      if (value === null || current[name] === value) return []
      if (GROUP_CONFIGS.has(name) && current[name] === undefined) return [{ _tag: "Set", name, value } as const]
      differences.push(
        `Group ${id} has ${name}=${value} on the source. Here, it is ${current[name] ?? "not supported"}.`
      )
      return []
    })
    if (changes.length > 0) yield* alterConfigs(target, { kind: "group", name: id }, changes, validateOnly)
  })
  const report = (group: string, error: ClientError): void => {
    const isInvalid = error.code === ErrorCode.INVALID_CONFIG
    const reason: MirrorReason = { _tag: "group-configs-rejected", group, isInvalid, ...failureOf(error) }
    if (shares.has(group)) problems.push(reason)
    else differences.push(mirrorText(reason))
  }
  yield* Effect.forEach(
    results,
    (one) => Effect.catchIf(copy(one), isRefusal, (error) => Effect.sync(() => report(one.resourceName, error))),
    PIPELINED
  )
  return { differences, problems }
})
