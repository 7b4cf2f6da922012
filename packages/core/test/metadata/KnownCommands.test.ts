import { COMMAND_LEVEL, nodesWithoutSupport } from "@chronik-effect/core/metadata/KnownCommands.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { expect, it } from "vitest"

const registered = (image = emptyImage("c"), nodeId = 1, incarnation = 1, knows = true) =>
  replay(
    image,
    {
      _tag: "RegisterNode",
      nodeId,
      incarnation,
      directoryId: `d${nodeId}`,
      endpoints: [{ listener: "PLAINTEXT", host: "h", port: 9092, securityProtocol: "PLAINTEXT" }],
      commandLevel: knows ? COMMAND_LEVEL : undefined,
      rack: null
    },
    image.offset
  ).image

it("a new command waits until the last node supports it", () => {
  const command = { _tag: "CreateAcls", acls: [] } as const
  const mixed = registered(registered(registered(), 3, 1, false), 2, 1, false)
  expect(nodesWithoutSupport(mixed, command)).toEqual([2, 3])
  const upgraded = registered(registered(mixed, 2, 2), 3, 2)
  expect(nodesWithoutSupport(upgraded, command)).toEqual([])
  expect(nodesWithoutSupport(registered(upgraded, 2, 3, false), command)).toEqual([2])
})
