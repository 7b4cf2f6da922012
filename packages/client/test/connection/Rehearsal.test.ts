import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { ValidateRequestApi } from "@chronik-effect/core/protocol/private/ValidateRequest.ts"
import { expect, it } from "vitest"
import { rehearse } from "../../src/connection/Rehearsal.ts"
import { on, play } from "../MemoryCluster.ts"

it.each([
  ["DescribeGroups", "DescribeGroups"],
  ["OffsetForLeaderEpoch", "OffsetForLeaderEpoch"],
  ["PreviewConfigs", "PreviewConfigs"],
  ["DeleteGroups", "ValidateRequest"],
  ["Heartbeat", "ValidateRequest"],
  ["ResetPartition", "ValidateRequest"]
])("a rehearsal of %s sends %s", (name, sent) => {
  const api = [...apis.values(), ...privateApis.values()].find((one) => one.name === name)!
  const { asked } = play([on(api, () => ({})), on(ValidateRequestApi, () => ({}))], (client) =>
    client.at(toAny(), (connection) => rehearse(connection.requestIn(api, api.maxVersion, {})))
  )
  expect(asked.map((one) => one.api).filter((one) => one !== "Metadata")).toEqual([sent])
})
