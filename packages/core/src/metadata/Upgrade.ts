/**
 * Decides when an upgrade ends, which is when the cluster raises its format (`Formats.ts`). That cannot be undone.
 *
 * The decision rests on a **survey**: every member says which release it runs now. The metadata stores no responses,
 * because a node that is down may be on its way back to the previous release. Such a node blocks the decision.
 *
 * A node can still go back between its response and the commit. `isSurveyCurrent` rejects the decision if the leader
 * knows that. Otherwise that release stops at `RaiseFormat`, which precedes everything new in the metadata log.
 */
import { assert } from "../base/Assert.ts"
import type { Configuration } from "../raft/Entry.ts"
import type { RaiseFormat } from "./Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export interface NodeRelease {
  readonly version: string
  /** The newest format that the release supports. */
  readonly format: number
  /** The format in the node's `node.json`. The node can return to any release that supports it. */
  readonly directoryFormat: number
  readonly holdsUpgrade: boolean
}

/** Each member's release. It is undefined without a response. */
export type Survey = ReadonlyMap<number, NodeRelease | undefined>

export interface UpgradeStatus {
  readonly state: "none" | "in-progress" | "held"
  /** The format that the cluster uses. */
  readonly format: number
  /** The newest format that a node is known to support. */
  readonly targetFormat: number
  /** The nodes whose release does not support `targetFormat`. */
  readonly older: ReadonlyArray<number>
  /** The members that did not respond, or whose disk is full. */
  readonly unknown: ReadonlyArray<number>
  readonly heldBy: ReadonlyArray<number>
}

/** Returns every node that has or gets a copy of the metadata log, whether or not it has registered. */
export const membersOf = (image: MetadataImage, { voters, learners }: Configuration): ReadonlyArray<number> =>
  [...new Set([...image.brokers.keys(), ...[...voters, ...learners].map(({ node }) => node)])].sort((a, b) => a - b)

export const upgradeStatus = (format: number, survey: Survey): UpgradeStatus => {
  const nodesWith = (matches: (release: NodeRelease | undefined) => boolean): ReadonlyArray<number> =>
    [...survey.keys()].filter((node) => matches(survey.get(node))).sort((a, b) => a - b)
  const targetFormat = Math.max(format, ...Array.from(survey.values(), (release) => release?.format ?? 0))
  const heldBy = nodesWith((release) => targetFormat > format && release?.holdsUpgrade === true)
  return {
    state: targetFormat === format ? "none" : heldBy.length > 0 ? "held" : "in-progress",
    format,
    targetFormat,
    older: nodesWith((release) => release !== undefined && release.format < targetFormat),
    unknown: nodesWith((release) => release === undefined),
    heldBy
  }
}

export interface UpgradeInput {
  /** The image from before the first node was asked. */
  readonly image: MetadataImage
  /** The metadata log's configuration after the last response. */
  readonly configuration: Configuration
  readonly survey: Survey
  /** Whether an operator has asked to end the upgrade, which overrides every hold. */
  readonly isRequested: boolean
}

export interface UpgradeDecision {
  readonly status: UpgradeStatus
  /** Set if the upgrade may end. */
  readonly command?: RaiseFormat
}

export const decideUpgrade = ({ image, configuration, survey, isRequested }: UpgradeInput): UpgradeDecision => {
  const members = membersOf(image, configuration)
  const isUp = (node: number): boolean => image.brokers.get(node)?.fenced === false
  const status = upgradeStatus(
    image.format,
    new Map(members.map((node) => [node, isUp(node) ? survey.get(node) : undefined]))
  )
  const { state, targetFormat: format, older, unknown } = status
  if (state === "none" || older.length > 0 || unknown.length > 0) return { status }
  if (state === "held" && !isRequested) return { status }
  assert(format > image.format, "the cluster's format must only rise")
  assert(
    members.every((node) => survey.get(node)?.format === format),
    "every member must support the cluster's next format"
  )
  return { status, command: { _tag: "RaiseFormat", format, surveyedAt: image.offset } }
}

/** Returns whether no node has stopped, restarted or joined since the survey began, as far as the image knows. */
export const isSurveyCurrent = (image: MetadataImage, { surveyedAt }: RaiseFormat): boolean =>
  [...image.brokers.values()].every(({ registeredAt, fenced }) => registeredAt <= surveyedAt && !fenced)

/** Returns what an operator must do before the upgrade can end, as sentences. A hold is not among them. */
export const upgradeObstacles = ({ older, unknown }: UpgradeStatus): ReadonlyArray<string> => [
  ...older.map((node) => `Node ${node} runs an older release. Upgrade it.`),
  ...unknown.map((node) => `Node ${node} is down, still starting or out of disk space. Bring it back, or remove it.`)
]
