/** The topics and groups that the flags of `mirror` and `mirror cutover` select. */
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import type { Mirror } from "@chronik-effect/transfer/mirror/state/Mirror.ts"
import type { TopicFlags } from "@chronik-effect/transfer/mirror/topics/QueueChoice.ts"
import * as Schema from "effect/Schema"
import type { Parsed } from "../../args/Command.ts"

export const SELECTION_KEY = "selection"

const Patterns = Schema.Array(Schema.String)

/** The patterns, by flag. */
export const Selection = Schema.Struct({
  topic: Patterns,
  "skip-topic": Patterns,
  "skip-group": Patterns,
  group: Schema.optionalKey(Patterns)
})
export type Selection = typeof Selection.Type

export type Wants = TopicFlags & Required<Pick<Mirror, "namesItsTopics" | "namedGroups" | "skipsOtherGroups">>

export const selectionOf = ({ flags }: Parsed): Selection => ({
  topic: flags.get("topic") ?? [],
  "skip-topic": flags.get("skip-topic") ?? [],
  "skip-group": flags.get("skip-group") ?? [],
  group: flags.get("group") ?? []
})

function matcher(patterns: ReadonlyArray<string>): (name: string) => boolean {
  const choices = patterns.map((pattern) => pattern.split(/\*+/).map(RegExp.escape).join(".*"))
  const expression = new RegExp(`^(?:${choices.join("|")})$`, "s")
  return (name) => patterns.length > 0 && expression.test(name)
}

export function mirrorWants(selection: Selection): Wants {
  const isNamed = matcher(selection.topic.length === 0 ? ["*"] : selection.topic)
  const [skipsTopic, skipsGroup] = [matcher(selection["skip-topic"]), matcher(selection["skip-group"])]
  const namedGroups = (selection.group ?? []).filter((id) => !selection["skip-group"].includes(id))
  return {
    wantsTopic: (name) => isNamed(name) && !skipsTopic(name),
    namesTopic: matcher(selection.topic.filter((pattern) => pattern !== "*")),
    namesItsTopics: selection.topic.length > 0 && !selection.topic.some((pattern) => pattern.includes("*")),
    skipsTopic,
    postponesTopic: () => false,
    wantsGroup: (id) => !skipsGroup(id) || namedGroups.includes(id),
    namedGroups,
    skipsOtherGroups: selection["skip-group"].includes("*")
  }
}

export function addsTopics(selection: Selection, saved: Selection, names: ReadonlyArray<string>): boolean {
  const [now, before] = [mirrorWants(selection), mirrorWants(saved)]
  return names.some((name) => now.wantsTopic(name, false) && !before.wantsTopic(name, false))
}

/** Returns the topics that the last start left out, and that only a missing flag adds. */
export function forgottenTopics(
  selection: Selection,
  saved: Selection,
  names: ReadonlyArray<string>
): ReadonlyArray<string> {
  const isNamed = matcher(selection.topic.filter((pattern) => !saved.topic.includes(pattern)))
  const [now, before] = [mirrorWants(selection), mirrorWants(saved)]
  return names.filter((name) => now.wantsTopic(name, false) && !before.wantsTopic(name, false) && !isNamed(name))
}

/** A wildcard never adds a topic that the mirror has left out. */
export function cutoverWants(selection: Selection, saved: Selection): Wants {
  const [own, mirror] = [mirrorWants(selection), mirrorWants(saved)]
  return {
    wantsTopic: (name, isMirrored) =>
      own.wantsTopic(name, isMirrored) &&
      (isMirrored || mirror.wantsTopic(name, false) || selection.topic.includes(name)),
    namesTopic: own.namesTopic,
    namesItsTopics: own.namesItsTopics || mirror.namesItsTopics,
    skipsTopic: (name, isMirrored) =>
      own.skipsTopic(name, isMirrored) || (!isMirrored && mirror.skipsTopic(name, false)),
    postponesTopic: (name) => mirror.wantsTopic(name, false) && !own.wantsTopic(name, false),
    wantsGroup: (id) => own.wantsGroup(id) && (mirror.wantsGroup(id) || own.namedGroups.includes(id)),
    namedGroups: [...new Set([...own.namedGroups, ...mirror.namedGroups.filter(own.wantsGroup)])],
    skipsOtherGroups: own.skipsOtherGroups || mirror.skipsOtherGroups
  }
}

/** Returns a message for each pattern that matches none of `names`. */
export const unmatched = (
  flag: keyof Selection,
  patterns: ReadonlyArray<string>,
  names: ReadonlyArray<string>,
  what: string
): ReadonlyArray<string> =>
  patterns
    .filter((pattern) => !names.some(matcher([pattern])))
    .map((pattern) => {
      const advice = /[^\w.*-]/.test(pattern)
        ? " Repeat the flag for each name. The only wildcard is *."
        : didYouMean(pattern, names)
      return `--${flag} "${pattern}" matches no ${what}.${advice}`
    })
