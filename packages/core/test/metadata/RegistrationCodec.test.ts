/** Never change the recorded bytes. A build of each format wrote them. */
import { readFileSync } from "node:fs"
import { Schema } from "effect"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { Command, RegisterNode } from "../../src/metadata/Command.ts"
import { decodeCommand, encodeCommand, mayRegister } from "../../src/metadata/CommandCodec.ts"
import { withFormerDirectories } from "../../src/metadata/DirectoryChange.ts"
import { commandProblem, FORMATS, releaseProblem } from "../../src/metadata/Formats.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { registrationWithDiskProblem } from "../../src/metadata/UnhealthyNodes.ts"
import { ControlMessageSchema } from "../../src/peer/PeerSchemas.ts"
import { details } from "./Arbitrary.ts"

const RECORDED: Record<number, Record<"forwarded" | "stored" | "snapshot", string>> = JSON.parse(
  readFileSync(new URL("testdata/registrations.json", import.meta.url), "utf8")
)
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex")
const bytesOf = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, "hex"))
const after = (image: MetadataImage, command: Command): MetadataImage => replay(image, command, image.offset).image

const registration = (start: number, newestFormat?: number): RegisterNode => ({
  _tag: "RegisterNode",
  nodeId: 1,
  incarnation: start * 2 ** 40,
  directoryId: `d${start}`,
  endpoints: [{ listener: "OUT", host: "k", port: 9092, securityProtocol: "SSL" }],
  rack: "r",
  adminAddress: { host: "a", port: 9094 },
  peerAddress: { host: "p", port: 9093 },
  runsRegistry: true,
  hasArchive: true,
  commandLevel: 6,
  newestFormat,
  directoryKind: start === 2 ? "ephemeral" : "durable",
  acceptedLoss: ["t:0", "t:1"],
  formerDirectories: []
})

describe.each([14, 17, 18])("in format %i, a node that left two directories and has a full disk", (format) => {
  const start = (count: number): RegisterNode => registration(count, format === 14 ? undefined : 17)
  const register = (image: MetadataImage, count: number) => after(image, withFormerDirectories(image, start(count)))
  const partitions = [0, 1].map(() => ({ replicas: [1], isr: [1], leader: 1 }))
  const topic: Command = { _tag: "CreateTopic", name: "t", topicId: "T", internal: false, configs: [], partitions }
  const healthy = [2, 3].reduce(register, after(register(emptyImage("c").with({ format }), 1), topic))
  const stored = registrationWithDiskProblem(healthy.brokers.get(1)!, "full")
  const image = after(healthy, stored)
  const recorded = RECORDED[format]!

  it("is read from the recorded bytes", () => {
    expect(decodeCommand(bytesOf(recorded.forwarded))).toEqual(start(2))
    expect(decodeCommand(bytesOf(recorded.stored))).toEqual(stored)
    expect(decodeSnapshot(bytesOf(recorded.snapshot)).brokers).toEqual(image.brokers)
    expect(stored.formerDirectories?.map(({ lastCopies }) => lastCopies.length)).toEqual([2, 0])
  })

  // The encoding has not changed since.
  if (format < 18) return

  it("is written as recorded", () => {
    expect(hexOf(encodeCommand(stored))).toBe(recorded.stored)
    expect(hexOf(encodeSnapshot(image))).toBe(recorded.snapshot)
  })

  it("is forwarded as recorded", () => {
    const command = start(2)
    const sent = Schema.encodeSync(ControlMessageSchema)({ _tag: "ForwardWrite", id: 1, command })
    expect(sent).toEqual({ _tag: "ForwardWrite", id: 1, command: bytesOf(recorded.forwarded) })
  })
})

it.each(FORMATS)("keeps every detail in format $format, and when the format rises", async ({ format }) => {
  await fc.assert(
    fc.property(fc.record(details), (chosen) => {
      const command = { ...registration(1), ...chosen }
      const image = after(emptyImage("c").with({ format }), command)
      const bytes = encodeCommand(command)
      expect(commandProblem(FORMATS, image, command)).toBeUndefined()
      expect(mayRegister(bytes)).toBe(true)
      expect(decodeCommand(bytes)).toEqual(command)
      const raised = after(decodeSnapshot(encodeSnapshot(image)), {
        _tag: "RaiseFormat",
        format: format + 1,
        surveyedAt: 1
      })
      expect(decodeSnapshot(encodeSnapshot(raised)).brokers).toEqual(image.brokers)
    })
  )
})

it.each([14, 17, 18])("turns away a release that registered in format %i, even from a log of that format", (format) => {
  const command = decodeCommand(bytesOf(RECORDED[format]!.forwarded))
  const problem = command._tag === "RegisterNode" && releaseProblem(emptyImage("c").with({ format }), command)
  expect(problem).toContain("its release does not support the cluster's data format 20")
})

it("rejects an unknown kind of directory in version 2", () => {
  const damaged = RECORDED[18]!.stored.replace(hexOf(Buffer.from("durable")), hexOf(Buffer.from("curable")))
  expect(() => decodeCommand(bytesOf(damaged))).toThrow("should be durable or ephemeral")
})

it("stores an absent flag as false and an absent list as empty", () => {
  const bare: Command = { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "d", endpoints: [], rack: null }
  const absent = { runsRegistry: false, hasArchive: false, acceptedLoss: [], formerDirectories: [] }
  expect(decodeCommand(encodeCommand(bare))).toEqual({ ...bare, ...absent })
})
