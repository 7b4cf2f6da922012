/** The lasting conditions of a node whose clock is in doubt (`log/ClockJumps`). */
import { durationInWords } from "../config/RetentionChange.ts"
import type { ReasonOf } from "../model/Reason.ts"
import { sizeText } from "../text/Units.ts"
import type { Rows } from "./Row.ts"

/** The archive's restore points before `beforeMs`. Later points may share their records, so less may be freed. */
export type KeptPoints = { readonly beforeMs: number; readonly bytesMax: number }

/** `bytes` is the size of the records that would have expired, on this node's disk and in the tiers that it leads. */
export type KeptByClock = { readonly bytes: number; readonly points?: KeptPoints | undefined }

export type ClockReason =
  /** A restart forgets a jump that is `unstored`. The clocks of `nodesBehind` contradict the jump. */
  | ({
      readonly _tag: "clock-jumped"
      readonly state: "ahead-of-peers" | "stored" | "unstored"
      readonly jumpedMs: number
      readonly nodesBehind: ReadonlyArray<number>
    } & KeptByClock)
  | ({ readonly _tag: "clock-file-damaged" } & KeptByClock)

const ACCEPT = '"chronik-effect cluster accept-clock --admin HOST:PORT --execute"'

const ADVICE = {
  "ahead-of-peers": "Correct the clock that is wrong.",
  stored: `If the clock is wrong, correct it. If it is right, ${ACCEPT} lets that data expire.`,
  unstored: `If the clock is wrong, correct it before you restart the node. If it is right, ${ACCEPT} or a restart lets that data expire.`
}

/** Names what is kept, as the object of a sentence. */
export const keptText = ({ bytes, points }: KeptByClock): string => {
  const records = `records that would have expired (${sizeText(bytes)})`
  if (points === undefined) return records
  const archived = `restore points that would have expired (up to about ${sizeText(points.bytesMax)} of records in the archive)`
  return bytes === 0 ? archived : `${records} and ${archived}`
}

const jumpedSentence = (reason: ReasonOf<ClockReason, "clock-jumped">): string => {
  const { state, jumpedMs, nodesBehind } = reason
  const time = durationInWords(jumpedMs)
  if (state === "ahead-of-peers")
    return `The clock of this node is ${time} ahead of all other nodes. Retention follows their time, and keeps ${keptText(reason)}.`
  const dissent = nodesBehind.map((node) => ` The clock of node ${node} is a day or more behind.`).join("")
  return `The clock has jumped ahead by ${time}, or this node was not running for that long.${dissent} Retention does not count that time, and keeps ${keptText(reason)}.`
}

export const CLOCK_CONDITIONS: Rows<ClockReason> = {
  "clock-jumped": {
    severity: "warning",
    summary:
      "The node's clock has jumped ahead by a day or more, or the node was stopped for that long, and no other node has confirmed the time. Retention does not count that time, so it keeps records and restore points that would have expired.",
    remedy: `Compare the clocks of all nodes with the real time. If a clock is wrong, correct it. If this node's clock is right, run ${ACCEPT} with this node's admin address. The node can keep running, and its disk may be full.`,
    observation: jumpedSentence,
    advice: ({ state }) => [ADVICE[state]]
  },
  "clock-file-damaged": {
    severity: "warning",
    summary:
      "The node cannot read clock.json, so it does not know whether its clock has jumped. Retention counts the age of older data only from the node's start.",
    remedy: `Check the node's clock. If it is right, run ${ACCEPT} with this node's admin address. In a cluster, the warning also ends when another node confirms the time.`,
    observation: (kept) =>
      `The file clock.json is damaged, so this node does not know whether its clock has jumped. Retention counts the age of older data only from the node's start${kept.bytes > 0 || kept.points ? `, and keeps ${keptText(kept)}` : ""}.`,
    advice: [`If the clock is right, run ${ACCEPT}.`]
  }
}
