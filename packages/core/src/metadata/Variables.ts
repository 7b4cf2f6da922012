/**
 * The replicated variables, and the values that they store. A new variable needs a row here, and the metadata store
 * rejects it before its first format. A new field must be optional, because the values of all releases stay readable.
 */
import { either, isNumber, isText, listOf, oneOf, optional, recordOf, structOf } from "../base/Shape.ts"
import { FORMAT_BASE } from "./MetadataImage.ts"
import { type Codec, jsonOf, Variable } from "./Variable.ts"

/** Both offsets only grow. */
export interface Tier {
  /** The log start offset that clients see. */
  readonly startOffset: number
  /** The records below this offset never change, and may be on no disk. It is at least `startOffset`. */
  readonly endOffset: number
  /** The timeline that has the records, and the leader epoch of the last one. Meaningless if the tier is empty. */
  readonly timeline: string
  readonly epoch: number
}

const isTier = structOf<Tier>({ startOffset: isNumber, endOffset: isNumber, timeline: isText, epoch: isNumber })

/** The fields of an ownership that decide where a tier is. `server/archive/journal/Ownership.ts` has the others. */
export interface Succession {
  readonly timeline: string
  readonly head?: string
  readonly fork?: { readonly id: string }
  readonly wasRecovered?: true
}

const isSuccession = structOf<Succession>({
  timeline: isText,
  head: optional(isText),
  fork: optional(structOf({ id: isText })),
  wasRecovered: optional(oneOf(true))
})

/** The fields of a restore's plan that say what the cluster continues. `server/restore/Plan.ts` has the others. */
export interface RestoreSource {
  readonly timeline: string
  readonly entry: string
  readonly stage: string
  readonly heir?: string | undefined
  readonly sharedLogsEnd?: number | undefined
  readonly atMs?: number | null
  readonly isNamed?: boolean | undefined
  readonly ends?: number | undefined
  readonly hasSkipped?: boolean | undefined
}

const isRestoreSource = structOf<RestoreSource>({
  timeline: isText,
  entry: isText,
  stage: isText,
  heir: optional(isText),
  sharedLogsEnd: optional(isNumber),
  atMs: optional(either(isNumber, oneOf(null))),
  isNamed: optional(oneOf(true, false)),
  ends: optional(isNumber),
  hasSkipped: optional(oneOf(true, false))
})

interface SequenceRange {
  readonly timeline: string
  readonly first: number
  readonly last: number
}

/** See `archive/SweepPlan.ts`. */
interface SweepWindows {
  readonly cursors: Readonly<Record<string, number>>
  readonly changed: ReadonlyArray<SequenceRange>
}

const isSweepWindows = structOf<SweepWindows>({
  cursors: recordOf(isNumber),
  changed: listOf(structOf<SequenceRange>({ timeline: isText, first: isNumber, last: isNumber }))
})

/** A pass reads the packs and pages of each owner, then the checkpoints, and then the journal. */
export type ScrubStage =
  | { readonly _tag: "Objects"; readonly owner: string }
  | { readonly _tag: "Documents"; readonly folder: "checkpoints" | "journal" }
  | { readonly _tag: "Ended" }

/** One pass of the archive's scrub. */
export interface ScrubPass {
  readonly timeline: string
  /** When the pass began, and the next sequence number at that time. The next pass reads the later objects. */
  readonly startedMs: number
  readonly endSequence: number
  readonly stage: ScrubStage
  /** The name of the last object that the stage has read, or "" before the first one. */
  readonly after: string
  /** What the pass has downloaded, with a minimum per request. */
  readonly bytes: number
}

/** The stage is stored as its owner or folder, or as null. */
const STORED_PASS = jsonOf(
  structOf<Omit<ScrubPass, "stage"> & { readonly part: string | null }>({
    timeline: isText,
    startedMs: isNumber,
    endSequence: isNumber,
    part: either(isText, oneOf(null)),
    after: isText,
    bytes: isNumber
  })
)

const stageOf = (part: string | null): ScrubStage => {
  if (part === null) return { _tag: "Ended" }
  return part === "checkpoints" || part === "journal"
    ? { _tag: "Documents", folder: part }
    : { _tag: "Objects", owner: part }
}

const SCRUB_PASS: Codec<ScrubPass> = {
  decode: (text) => {
    const stored = STORED_PASS.decode(text)
    if (stored === undefined) return undefined
    const { part, ...pass } = stored
    return { ...pass, stage: stageOf(part) }
  },
  encode: ({ stage, ...pass }) => {
    if (stage._tag === "Ended") return STORED_PASS.encode({ ...pass, part: null })
    return STORED_PASS.encode({ ...pass, part: stage._tag === "Objects" ? stage.owner : stage.folder })
  }
}

/** The settings with which a node protects its data (`Protection.ts`). */
export interface Protection {
  /** Its static values of the configs that `Protection.ts` compares. */
  readonly configs: Readonly<Record<string, string>>
  /** By name, the protocols of the listeners that ask for a login. */
  readonly logins: Readonly<Record<string, string>>
  readonly openListeners: ReadonlyArray<string>
  readonly hasArchive: boolean
}

interface ProtectionRecord {
  readonly directoryId: string
  readonly settings: Protection
}

const isProtectionRecord = structOf<ProtectionRecord>({
  directoryId: isText,
  settings: structOf<Protection>({
    configs: recordOf(isText),
    logins: recordOf(isText),
    openListeners: listOf(isText),
    hasArchive: oneOf(true, false)
  })
})

const TEXT: Codec<string> = { decode: (text) => text, encode: (text) => text }

interface Table {
  /** By `<topic id>/<partition>`, the part of a log that the archive serves. */
  readonly tier: Variable<Tier>
  /** By id, each timeline that this cluster has written. */
  readonly ownership: Variable<Succession>
  /** Set when a restore begins. It stays afterward, so that a slow node cannot begin a second one. */
  readonly restorePlan: Variable<RestoreSource>
  /** Set when the restore is complete, to the id of the timeline that it came from. */
  readonly restoredFrom: Variable<string>
  /** Where the next sweep and the scrub continue. */
  readonly sweep: Variable<SweepWindows>
  readonly scrub: Variable<ScrubPass>
  /** By node id, the settings of that node's last start. */
  readonly protection: Variable<ProtectionRecord>
}

const required = <A>(name: string, firstFormat: number, codec: Codec<A>): Variable<A> =>
  new Variable({ name, firstFormat, codec, ifUnreadable: "fail" })

const dispensable = <A>(name: string, firstFormat: number, codec: Codec<A>): Variable<A> =>
  new Variable({ name, firstFormat, codec, ifUnreadable: "ignore" })

export const VARIABLES: Table = {
  tier: required("tier/", FORMAT_BASE, jsonOf(isTier)),
  ownership: required("archive/", FORMAT_BASE, jsonOf(isSuccession)),
  restorePlan: required("restore-plan", FORMAT_BASE, jsonOf(isRestoreSource)),
  restoredFrom: required("restored-from", FORMAT_BASE, TEXT),
  sweep: dispensable("archive-sweep", FORMAT_BASE, jsonOf(isSweepWindows)),
  scrub: dispensable("archive-scrub", FORMAT_BASE, SCRUB_PASS),
  protection: required("protection/", 21, jsonOf(isProtectionRecord))
}

/** Returns the first data format in which a node may write the variable with this name. */
export const firstFormatOf = (name: string): number =>
  Object.values<Table[keyof Table]>({ ...VARIABLES }).find((variable) => variable.hasName(name))?.firstFormat ??
  FORMAT_BASE
