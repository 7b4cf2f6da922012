/** A preview covers all partitions, or it is an error or unknown. A missing row must never read as "deletes nothing". */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { PreviewConfigsApi, type PreviewConfigsResponse } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { describe, expect, it } from "vitest"
import type { ConfigResource } from "../../src/admin/ConfigAdmin.ts"
import { previewConfigs } from "../../src/admin/ConfigPreview.ts"
import { type Handler, ledBy, on, play, type Reply, withTopics } from "../MemoryCluster.ts"

const PLACES = [0, 1].map((partition) => ({ topic: "t", partition }))

describe.each<ConfigResource>([
  { kind: "topic", name: "t" },
  { kind: "broker", name: "2" }
])("the preview for a $kind", (resource) => {
  const preview = (...handlers: ReadonlyArray<Handler>) =>
    play([withTopics({ t: ledBy(2, 2) }), ...handlers], (client) =>
      previewConfigs(client, resource, new Map([["retention.ms", "1"]]), PLACES)
    ).result
  const responds = (response: Reply<PreviewConfigsResponse>) => on(PreviewConfigsApi, () => response)

  it("has a row for each partition", () => {
    expect(preview(responds({ undoMs: 9, replicas: [{ expiredOffset: 3 }, { expiredOffset: 4 }] }))).toMatchObject([
      { expiredOffset: 3, undoMs: 9 },
      { expiredOffset: 4, undoMs: 9 }
    ])
  })

  it("is unknown if the broker cannot give one", () => {
    expect(preview()).toBeUndefined()
  })

  it("fails if one log is unreadable", () => {
    const errorCodes = [ErrorCode.NONE, ErrorCode.KAFKA_STORAGE_ERROR]
    const handler = on(PreviewConfigsApi, ({ replicas }) => ({
      replicas: replicas.map(({ partition }) => ({ errorCode: errorCodes[partition]! }))
    }))
    expect(() => preview(handler)).toThrow(/t-1.*cannot read/)
  })

  it.each<[string, Reply<PreviewConfigsResponse>, RegExp]>([
    ["the request fails", { errorCode: ErrorCode.INVALID_CONFIG, errorMessage: "Bad value." }, /Bad value/],
    ["a row is missing", { replicas: [{}] }, /t-1/],
    ["the broker is silent", "silent", /respon/]
  ])("fails if %s", (_, response, reason) => {
    expect(() => preview(responds(response))).toThrow(reason)
  })
})
