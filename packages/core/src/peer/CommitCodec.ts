/**
 * A compact encoding of the messages that every metadata change waits for: Raft's appends and their acknowledgments,
 * and the notifications of a new topic's leaders. Their schemas and `effect/rpc` would take a quarter of the CPU time
 * of a topic's creation.
 *
 * Only the routine form of each message is covered. A probe, a mismatch and all other messages use their schemas. A
 * message starts with its kind, which is never the first byte of a msgpack envelope.
 *
 * The decoder throws only `ProtocolError`, whatever the input. Its result owns its bytes.
 */
import { ProtocolError } from "../protocol/codec/ProtocolError.ts"
import { Reader } from "../protocol/codec/Reader.ts"
import type { Writer } from "../protocol/codec/Writer.ts"
import { type Entry, EntryKind } from "../raft/Entry.ts"
import type { Append, AppendResponse } from "../raft/Message.ts"
import type { PeerLanes } from "./PeerMessage.ts"
import { readId, readOffset, writeId } from "./ReplicaCodec.ts"

/** The `PEER_REVISION` that added this encoding. */
export const COMMIT_CODEC_REVISION = 6

type Call = PeerLanes["raft" | "control"]
export type CommitMessage = Extract<Call, { readonly _tag: "Append" | "AppendResponse" | "TopicStarted" }>

const Kind = { Append: 0, AppendResponse: 1, TopicStarted: 2 } as const
const ENTRY_KINDS = Object.values(EntryKind)
const ENTRY_HEADER_BYTES = 21

/** Returns whether this encoding covers a message. */
export const isCommitMessage = (message: Call): message is CommitMessage => {
  if (message._tag === "Append") return message.acknowledged === undefined
  if (message._tag === "AppendResponse") return message.mismatch === null && message.forgot === undefined
  return message._tag === "TopicStarted"
}

export const startsCommitMessage = (firstByte: number): boolean => firstByte <= Kind.TopicStarted

export const encodeCommitMessage = (out: Writer, message: CommitMessage): void => {
  out.int8(Kind[message._tag])
  if (message._tag === "TopicStarted") return out.string(message.topicId)
  writeId(out, message.from)
  writeId(out, message.to)
  out.int64(message.term)
  out.int64(message.round)
  if (message._tag === "AppendResponse") return out.int64(message.matchIndex)
  out.int64(message.previousIndex)
  out.int64(message.previousTerm)
  out.int64(message.commit)
  out.int32(message.entries.length)
  for (const { term, index, kind, payload } of message.entries) {
    out.int64(term)
    out.int64(index)
    out.int8(kind)
    out.byteString(payload)
  }
}

const readEntry = (input: Reader): Entry => {
  const term = readOffset(input)
  const index = readOffset(input)
  const code = input.int8()
  const kind = ENTRY_KINDS.find((known) => known === code)
  if (kind === undefined) throw new ProtocolError(`a metadata log entry has the unknown kind ${code}`)
  return { term, index, kind, payload: new Uint8Array(input.byteString()) }
}

const readRaftMessage = (input: Reader, isAppend: boolean): Append | AppendResponse => {
  const from = readId(input)
  const to = readId(input)
  const term = readOffset(input)
  const round = readOffset(input)
  if (!isAppend) return { _tag: "AppendResponse", from, to, term, round, matchIndex: readOffset(input), mismatch: null }
  const previousIndex = readOffset(input)
  const previousTerm = readOffset(input)
  const commit = readOffset(input)
  const entries: Array<Entry> = []
  for (let left = input.arrayLength(ENTRY_HEADER_BYTES); left > 0; left--) entries.push(readEntry(input))
  return { _tag: "Append", from, to, term, previousIndex, previousTerm, entries, commit, round }
}

/** Decodes the message in `bytes[start, end)`, whose first byte has passed `startsCommitMessage`. */
export const decodeCommitMessage = (bytes: Uint8Array, start: number, end: number): CommitMessage => {
  const input = new Reader(bytes, start, end)
  const kind = input.int8()
  const message: CommitMessage =
    kind === Kind.TopicStarted
      ? { _tag: "TopicStarted", topicId: input.string() }
      : readRaftMessage(input, kind === Kind.Append)
  if (input.remaining > 0) throw new ProtocolError("a message between nodes ends before its frame")
  return message
}
