import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import {
  claimsWith,
  decodeHandshake,
  encodeHandshake,
  type HandshakeMessage,
  mismatchReason,
  proofInput
} from "../../src/peer/Handshake.ts"
import { ProtocolError } from "../../src/protocol/codec/ProtocolError.ts"

const nonce = (fill: number) => new Uint8Array(16).fill(fill)
const claims = (node: number, clusterId: string | null = null, fill = node) =>
  claimsWith({ node, directoryId: `d${node}`, clusterId, holdsMetadata: false }, nonce(fill))

describe("the handshake between nodes", () => {
  it("round-trips", () => {
    const messages: ReadonlyArray<HandshakeMessage> = [
      { _tag: "Hello", kind: "replicas", to: 2, claims: { ...claims(1, "c"), revision: undefined } },
      { _tag: "Welcome", claims: claims(2), proof: nonce(9) },
      { _tag: "Proof", proof: new Uint8Array(0) },
      { _tag: "Proof", proof: nonce(9), revision: 7 },
      { _tag: "Accepted" },
      { _tag: "Refused", sentence: "No." }
    ]
    for (const message of messages) expect(decodeHandshake(encodeHandshake(message))).toEqual(message)
  })

  it("accepts no other bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => {
        try {
          decodeHandshake(bytes)
        } catch (error) {
          expect(error).toBeInstanceOf(ProtocolError)
        }
      })
    )
  })

  it("binds a proof to one connection, one direction and one set of claims", () => {
    const inputs = [
      proofInput("caller", claims(1), claims(2)),
      proofInput("called", claims(1), claims(2)),
      proofInput("caller", claims(1, null, 7), claims(2)),
      proofInput("caller", claims(1), claims(2, null, 7)),
      proofInput("caller", claims(1, "x"), claims(2))
    ].map((bytes) => Buffer.from(bytes).toString("hex"))
    expect(new Set(inputs).size).toBe(inputs.length)
  })

  it("lets a node without a cluster connect to any cluster, and no node to itself", () => {
    const self = claims(1, "c")
    expect(mismatchReason(self, claims(2), undefined)).toBeUndefined()
    expect(mismatchReason(self, claims(2, "c"), 1)).toBeUndefined()
    expect(mismatchReason(self, claims(2, "e"), 1)).toContain("belongs to cluster e")
    expect(mismatchReason(self, claims(1, "c"), 1)).toContain("Two nodes have the id 1")
    expect(mismatchReason(self, { ...claims(2), version: 99 }, 1)).toContain("uses version 99")
  })
})
