/** A connection that sends requests exactly as a test spells them, and may have several in flight. */
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, onTestFinished } from "vitest"
import { Wire } from "../../../test/conformance/oracle/Wire.ts"

export async function connectTo(address: string, clientId = "raw") {
  const [host, port] = address.split(":")
  const wire = await Wire.connect(host!, Number(port))
  onTestFinished(() => wire.close())
  let nextId = 0
  const frameOf = <Req>(api: Api<Req>, version: number, request: Partially<Req>) =>
    Buffer.concat(encodeRequestFrame(api, version, ++nextId, clientId, request))
  /** Resolves with undefined if the broker closes the connection instead of responding. */
  const attempt = async <Req, Res>(api: Api<Req, Res>, version: number, request: Partially<Req>) => {
    const frame = frameOf(api, version, request)
    const sentId = nextId
    const response = await wire.ask(frame)
    if (response === "closed") return undefined
    if (response === "silent") throw new Error(`No response to ${api.name}`)
    const { correlationId, value } = decodeResponse(api, version, response, 0, response.length)
    expect(correlationId).toBe(sentId)
    return value
  }
  const ask = async <Req, Res>(api: Api<Req, Res>, version: number, request: Partially<Req>) => {
    const response = await attempt(api, version, request)
    if (response === undefined) throw new Error(`The broker closed the connection after ${api.name} v${version}`)
    return response
  }
  return { wire, frameOf, attempt, ask }
}

/** Returns a Produce request with one record for each of the partitions. */
export const produceOf = (name: string, value: string, partitions = [0], acks = -1) => {
  const records = buildBatch([{ timestamp: Date.now(), value: Buffer.from(value) }])
  return {
    acks,
    timeoutMs: 30_000,
    topicData: [{ name, partitionData: partitions.map((index) => ({ index, records })) }]
  }
}
