/**
 * The lasting conditions of the archive and its tiers. They belong to the cluster, so a sentence names a node itself if
 * only one is affected.
 */

import { SKIP_DAMAGED } from "../config/TopicConfig.ts"
import type { ReasonOf } from "../model/Reason.ts"
import { command, flagText } from "../text/Command.ts"
import { sizeText } from "../text/Units.ts"
import type { Rows } from "./Row.ts"

/** The first items of a list that may be long, and the number of the others. */
export type Sample<A> = { readonly first: ReadonlyArray<A>; readonly more: number }

const SAMPLE_MAX = 5

export const sampleOf = <A>(all: ReadonlyArray<A>): Sample<A> => ({
  first: all.slice(0, SAMPLE_MAX),
  more: Math.max(0, all.length - SAMPLE_MAX)
})

type Range = {
  readonly topic: string
  readonly partition: number
  readonly baseOffset: number
  readonly endOffset: number
}
export type Damage = { readonly location: string; readonly ranges: Sample<Range>; readonly objects: Sample<string> }
type Terms = { readonly lagMaxMs: number; readonly retentionMs: number }

/**
 * What a kept timeline is to the cluster that reports it.
 * - `unwritten`: an attempt without records of its own.
 * - `restored`: this cluster began with all its records, but its entries state no terms or no retention limit.
 * - `unrestored`: this cluster began with only a part of its records, or that is unknown.
 * - `continued`: its cluster was still running after this one had started.
 * - `other`: it may belong to a cluster that is still needed.
 */
export type KeptContents = "unwritten" | "restored" | "unrestored" | "continued" | "other"

/** `note` says which of its records this cluster lacks. */
export type OldTimeline = { readonly id: string; readonly note?: string } & (
  | { readonly state: "retired" | "replaced"; readonly keptMs: number }
  | { readonly state: "kept"; readonly mayBeOriginal: boolean; readonly contents?: KeptContents }
)

/** A `cause` quotes the error behind the condition. `shellLocation` is the archive's location, quoted for a shell. */
export type ArchiveReason =
  /** Without `node`, no node that was asked has an archive. */
  | { readonly _tag: "archive-not-configured"; readonly node?: number; readonly location?: string }
  | ({ readonly _tag: "archive-settings-differ"; readonly node: number } & (
      | { readonly setting: "location"; readonly own: string; readonly cluster: string }
      | { readonly setting: "terms"; readonly own: Terms; readonly cluster: Terms }
      | { readonly setting: "read-only" }
    ))
  | { readonly _tag: "archive-failing"; readonly cause: string }
  | { readonly _tag: "archive-behind"; readonly lagMs: number; readonly lagMaxMs: number }
  | { readonly _tag: "archive-incomplete"; readonly location: string }
  | { readonly _tag: "archive-read-only" }
  | { readonly _tag: "archive-unreadable"; readonly node: number; readonly cause: string }
  | ({ readonly _tag: "archive-damaged" } & Damage)
  | {
      readonly _tag: "archive-points-lost"
      readonly location: string
      /** Set if a whole timeline is gone. With `shellLocation`, an operator can retire it. */
      readonly lost?: { readonly timeline: string; readonly shellLocation?: string }
    }
  | { readonly _tag: "archive-upkeep-failing"; readonly task: keyof typeof UPKEEP; readonly cause: string }
  | {
      readonly _tag: "archive-continued"
      readonly shellLocation: string
      readonly timeline: string
      readonly rivals: Sample<string>
      /** The rivals that were restored from this cluster, and have taken no writes. */
      readonly unwritten?: ReadonlyArray<string>
    }
  /** `timeline` is this cluster's, and `timelines` are those among which a restore would ask. */
  | {
      readonly _tag: "archive-ambiguous"
      readonly shellLocation: string
      readonly timeline: string
      readonly timelines: Sample<string>
    }
  | { readonly _tag: "archive-old-timelines"; readonly shellLocation: string; readonly timelines: Sample<OldTimeline> }
  | ({ readonly _tag: "tiered-records-lost" } & Damage)
  | ({ readonly _tag: "tiered-records-skipped" } & Damage)
  | { readonly _tag: "tiered-reads-failing"; readonly node: number; readonly cause: string }
  | { readonly _tag: "offload-behind"; readonly node: number; readonly bytes: number }

const UPKEEP = {
  sweep: "Expired restore points stay in the archive for now.",
  scrub: "The scrub makes no progress, so damage in the archive may go unnoticed.",
  pages: "The archive's catalog grows in memory, because a page cannot be stored.",
  checkpoint: "The archive's checkpoint cannot be written, so old restore points cannot expire."
}

const listed = <A>({ first, more }: Sample<A>, text: (item: A) => string): string =>
  first.map(text).join(", ") + (more > 0 ? ` and ${more} more` : "")

const rangesText = (ranges: Sample<Range>): string =>
  listed(ranges, (one) => `${one.topic}-${one.partition} (offsets ${one.baseOffset} to ${one.endOffset - 1})`)

const lossSentence = ({ location, ranges }: Damage, effect: string): string =>
  `${location} has lost the only copy of records in ${rangesText(ranges)}, so consumers ${effect}.`

const putBack = ({ objects }: Damage): string => `Put ${listed(objects, String)} back, and run "archive sync".`

const termsText = ({ lagMaxMs, retentionMs }: Terms): string =>
  `archive.lag.max.ms=${lagMaxMs} and archive.retention.ms=${retentionMs}`

const otherArchive = (node: number, setting: string, location: string | undefined): string =>
  `Node ${node} ${setting}, but the cluster's archive is ${location}.`

const differenceSentence = (reason: ReasonOf<ArchiveReason, "archive-settings-differ">): string => {
  switch (reason.setting) {
    case "location":
      return otherArchive(reason.node, `archives to ${reason.own}`, reason.cluster)
    case "terms":
      return `Node ${reason.node} has ${termsText(reason.own)}, but the cluster uses ${termsText(reason.cluster)}.`
    case "read-only":
      return `Node ${reason.node} has archive.read.only, but other nodes do not.`
  }
}

const ALIGN = {
  location: "Give all nodes the same --archive.",
  terms: "Give all nodes the same values, because a node's own apply once it is the controller.",
  "read-only": "Remove it for a complete backup, or set it on all nodes for a rehearsal."
}

const statusCommand = (shellLocation: string): string => command("archive status", { quotedUnsafe: shellLocation })

const retireCommand = (shellLocation: string, id: string): string =>
  command("archive retire", { quotedUnsafe: shellLocation }, { "--timeline": id })

const retireAdvice = (shellLocation: string, id: string): string =>
  `If no cluster uses it, not even a stopped one, and you need none of its points, run "${retireCommand(shellLocation, id)}".`

/** Rounds up to a second, because an operator may wait for this time: "2h 40s". */
const durationText = (ms: number): string => {
  const s = Math.ceil(ms / 1_000)
  const parts = { d: s / 86_400, h: (s / 3_600) % 24, m: (s / 60) % 60, s: s % 60 }
  return (
    Object.entries(parts)
      .flatMap(([unit, count]) => (count < 1 ? [] : `${Math.floor(count)}${unit}`))
      .join(" ") || "0s"
  )
}

/** Offers the command only for a timeline without records of its own, because a staging cluster reports production's too. */
const keptAdvice = (shellLocation: string, id: string, contents: KeptContents = "other"): string => {
  switch (contents) {
    case "unwritten":
      return `Its cluster took no writes. ${retireAdvice(shellLocation, id)}`
    case "restored":
      return "This cluster was restored with all its records, but its own cluster may still need it. It stays until you retire it."
    case "continued":
      return "Its cluster was still running after this one had started, so it may be production's. Keep it while that cluster is needed."
    case "unrestored":
      return `It may have records that were not restored. "${statusCommand(shellLocation)}" shows their times. It stays until you retire it.`
    case "other":
      return `It may be the only backup of another cluster. "${statusCommand(shellLocation)}" shows its times. It stays until you retire it.`
  }
}

const lostSentence = ({ location, lost }: ReasonOf<ArchiveReason, "archive-points-lost">): string =>
  lost === undefined
    ? `Objects are missing from the archive ${location}, or are damaged. What the nodes have is uploaded again, but earlier restore points may be lost.`
    : `The archive ${location} has lost this cluster's timeline ${lost.timeline}, with all its restore points. What the nodes have is uploaded again.`

const lostAdvice = ({ lost }: ReasonOf<ArchiveReason, "archive-points-lost">): ReadonlyArray<string> => [
  "Check that no lifecycle rule or other program deletes objects there.",
  ...(lost ? ["If the bucket keeps old versions, put the objects back before those versions expire."] : []),
  ...(lost?.shellLocation ? [`To accept the loss, run "${retireCommand(lost.shellLocation, lost.timeline)}".`] : [])
]

const oldTimelineSentence = (shellLocation: string, old: OldTimeline): string => {
  const note = old.note === undefined ? "" : `${old.note} `
  const keeps = `${note}Timeline ${old.id} keeps its records in the archive, even those that are deleted here.`
  if (old.state === "kept") {
    const caution = old.mayBeOriginal ? "If this cluster is a copy, the original needs that timeline, so keep it. " : ""
    return `${keeps} It does not expire on its own. ${caution}${keptAdvice(shellLocation, old.id, old.contents)}`
  }
  return old.state === "retired"
    ? `${keeps} It is retired, and expires unless its cluster writes within ${durationText(old.keptMs)}.`
    : `${keeps} It expires ${durationText(old.keptMs)} after it was replaced.`
}

/** Offers the command only for a timeline without writes, because an old cluster that returns reports production's. */
const continuedSentence = (
  { shellLocation, timeline, unwritten }: ReasonOf<ArchiveReason, "archive-continued">,
  id: string
): string => {
  const continued = `Another cluster has written to the archive as timeline ${id}`
  if (unwritten?.includes(id))
    return `${continued}, but has taken no writes. If that was a rehearsal, stop it. ${retireAdvice(shellLocation, id)}`
  return (
    `${continued}, so a restore of this one needs ${flagText({ "--restore-timeline": timeline })}. If that was a rehearsal, stop it. ` +
    `That timeline may be production's, with records that exist nowhere else. "${statusCommand(shellLocation)}" shows its times. It stays until you retire it.`
  )
}

/** Each timeline has its own advice, which must stay beside it. The condition therefore has none as a whole. */
const perTimeline = <A>({ first, more }: Sample<A>, sentence: (timeline: A) => string): string =>
  [
    ...first.map(sentence),
    ...(more > 0 ? [`"archive status LOCATION" lists further timelines (${more} more).`] : [])
  ].join(" ")

const alerts = ["ChronikArchiveWarning"]

export const ARCHIVE_CONDITIONS: Rows<ArchiveReason> = {
  "archive-not-configured": {
    severity: "problem",
    summary: "The cluster has an archive, but a node runs without it. New records may have no backup.",
    remedy:
      'Restart the nodes with the same --archive. If you have turned the archive off on purpose, use "--archive off" on all nodes.',
    observation: ({ node, location }) =>
      node === undefined
        ? "This cluster had an archive or was restored from one, but no node runs with --archive, so nothing new is backed up."
        : otherArchive(node, "runs without --archive", location),
    advice: ({ node }) => [
      node === undefined
        ? 'Set --archive on all nodes again. If you have turned the archive off on purpose, set it to "off".'
        : ALIGN.location
    ],
    alerts: ["ChronikArchiveNotConfigured"]
  },
  "archive-settings-differ": {
    severity: "problem",
    summary: "A node's archive settings differ from the controller's, and would apply if it became the controller.",
    remedy:
      "Restart the node with the same --archive, archive.lag.max.ms, archive.retention.ms and archive.read.only as the other nodes.",
    observation: differenceSentence,
    advice: ({ setting }) => [ALIGN[setting]],
    isFoundByClient: true
  },
  "archive-failing": {
    severity: "problem",
    summary: "The last attempts to make a restore point have failed, so the newest records have no backup.",
    remedy:
      'If the store denies access, renew the credentials, and allow reading, listing, writing and deleting. If it does not respond, check its address and the network. If a partition has no leader, start its nodes. The archiver retries automatically, and "chronik-effect archive sync" waits for it.',
    observation: ({ cause }) => cause,
    alerts: ["ChronikArchiveFailing", "ChronikArchiveBehind", "ChronikArchiveIncomplete"]
  },
  "archive-behind": {
    severity: "problem",
    summary: "Uploads report no error, but the archive lacks records that are older than archive.lag.max.ms.",
    remedy: "Check that the store responds, and that the network is fast enough. Otherwise, raise archive.lag.max.ms.",
    observation: ({ lagMaxMs }) => `The archive is further behind than archive.lag.max.ms (${lagMaxMs}).`,
    advice: ["Check the speed of the store, and the controller's log."],
    alerts: ["ChronikArchiveBehind"]
  },
  "archive-incomplete": {
    severity: "warning",
    summary: "The archive has no complete restore point yet. The first upload of a large cluster can take hours.",
    remedy: 'Keep the nodes running. "chronik-effect archive sync" waits until the archive is complete.',
    observation: ({ location }) =>
      `The archive ${location} has no complete restore point yet, so some records have no backup.`,
    advice: ['"archive sync" waits for one.'],
    alerts: ["ChronikArchiveIncomplete"]
  },
  "archive-read-only": {
    severity: "warning",
    summary: "The nodes run with archive.read.only, so nothing new is backed up or offloaded.",
    remedy: "Unless this is a rehearsal, restart all nodes with archive.read.only=false.",
    observation: () => "The archive is read-only, so nothing new is backed up or offloaded.",
    advice: ["Unless this is a rehearsal, restart all nodes with archive.read.only=false."],
    alerts
  },
  "archive-unreadable": {
    severity: "problem",
    summary: "A node cannot read the archive, so it can neither serve tiered records nor check the backup.",
    remedy:
      "Give that node the same credentials and network access as the others, or mount the archive's directory on it. Every node needs permission to read and list the archive.",
    observation: ({ node, cause }) => `Node ${node} cannot read the archive. ${cause}`,
    alerts
  },
  "archive-damaged": {
    severity: "problem",
    summary: "Objects in the archive are damaged or missing, and the archiver has not replaced them yet.",
    remedy:
      'Check that the store accepts writes, and that all partitions have a leader with a readable disk. Then run "chronik-effect archive sync".',
    observation: ({ location, ranges, objects }) =>
      `${location} has damaged or missing objects that are not repaired yet: ${listed(objects, String)}.` +
      (ranges.first.length === 0 ? "" : ` This affects ${rangesText(ranges)}.`),
    advice: [
      "If this lasts, check that the store accepts writes, and that all partitions have a leader with a readable disk."
    ],
    alerts
  },
  "archive-points-lost": {
    severity: "warning",
    summary: "Objects were missing from the archive, or were damaged. Earlier restore points may be lost.",
    remedy:
      "Stop any lifecycle rule or other program that deletes objects there. The warning ends when the earlier points have expired after archive.retention.ms. If a whole timeline is lost, it also ends when you put the objects back, or retire that timeline.",
    observation: lostSentence,
    advice: lostAdvice,
    alerts
  },
  "archive-upkeep-failing": {
    severity: "warning",
    summary:
      "The archiver makes restore points, but cannot delete expired ones, check old objects, or store a catalog page or a checkpoint.",
    remedy:
      "Allow the nodes to read, list, write and delete objects, and check that the store responds and has space. The work is retried automatically.",
    observation: ({ task, cause }) => `${UPKEEP[task]} ${cause}`,
    alerts
  },
  "archive-continued": {
    severity: "warning",
    summary:
      "Another cluster has written to this cluster's archive. Once it has taken writes, a restore asks which cluster to use.",
    remedy:
      'If the other cluster was a rehearsal, stop it, and run "chronik-effect archive retire LOCATION --timeline ID" with its timeline. If it has replaced this cluster, stop this one instead, and keep that timeline.',
    observation: (reason) => perTimeline(reason.rivals, (id) => continuedSentence(reason, id)),
    alerts
  },
  "archive-ambiguous": {
    severity: "problem",
    summary:
      "Several clusters have written different records to the archive, and none has superseded the others. Every restore and check fails unless it names a timeline.",
    remedy:
      'Decide which cluster is production, and stop the others. Then run "chronik-effect archive retire LOCATION --timeline ID" for each of their timelines, once you need none of their records.',
    observation: ({ timeline, timelines }) =>
      `A restore cannot tell which cluster is production, and would ask for one of the timelines ${listed(timelines, String)}. This cluster has timeline ${timeline}.`,
    advice: ({ shellLocation }) => [
      `"${statusCommand(shellLocation)}" shows their times. Stop the clusters that are not production, and retire their timelines.`
    ],
    alerts
  },
  "archive-old-timelines": {
    severity: "warning",
    summary: "Other timelines keep their records in the archive, even those that this cluster has deleted.",
    remedy:
      'A replaced or retired timeline expires by itself. Any other one may have records that exist nowhere else. If no cluster uses it and you need none of them, run "chronik-effect archive retire LOCATION --timeline ID".',
    observation: ({ shellLocation, timelines }) =>
      perTimeline(timelines, (old) => oldTimelineSentence(shellLocation, old)),
    alerts
  },
  "tiered-records-lost": {
    severity: "problem",
    summary: "The archive has lost tiered records that are on no disk, so consumers stop at them.",
    remedy: `Put the objects back, and run "chronik-effect archive sync". To accept the loss, set ${SKIP_DAMAGED}=true on the topics.`,
    observation: (damage) => lossSentence(damage, "stop there"),
    advice: (damage) => [putBack(damage), `To accept the loss, set ${SKIP_DAMAGED}=true on their topics.`],
    alerts: ["ChronikTieredRecordsLost"]
  },
  "tiered-records-skipped": {
    severity: "warning",
    summary: `The archive has lost tiered records, and consumers skip them because their topic has ${SKIP_DAMAGED}=true.`,
    remedy:
      'Put the objects back, and run "chronik-effect archive sync". The warning also ends when the records are deleted.',
    observation: (damage) => lossSentence(damage, "skip the unreadable batches"),
    advice: (damage) => [putBack(damage)],
    // An operator has accepted the loss.
    alerts: []
  },
  "tiered-reads-failing": {
    severity: "problem",
    summary: "A node has failed to read tiered records within the last minute, so their consumers wait.",
    remedy:
      "Check that the store responds from that node, and that its credentials may read the archive. The condition ends one minute after the last failure.",
    observation: ({ node, cause }) => `Node ${node} has failed to read tiered records within the last minute. ${cause}`,
    alerts: ["ChronikTieredReadsFailing"]
  },
  "offload-behind": {
    severity: "problem",
    summary:
      "Tiered topics stay on a node's disk beyond their local retention. The archive is behind, or they take more than a tenth of the free space.",
    remedy:
      'Resolve any other problem of the archive, and run "chronik-effect archive sync". Watch the node\'s free disk space until then.',
    observation: ({ node, bytes }) =>
      `Node ${node} keeps ${sizeText(bytes)} beyond the local retention until the archive catches up.`,
    advice: ["Watch its free disk space."],
    effectOf: ["archive-failing", "archive-behind"],
    alerts: ["ChronikOffloadBehind"]
  }
}
