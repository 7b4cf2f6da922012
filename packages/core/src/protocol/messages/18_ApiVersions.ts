/**
 * ApiVersions: returns the APIs and features that the broker supports. It is the first request on most connections.
 *
 * - v3: flexible body; client name and version (KIP-511); features in tagged fields (KIP-584).
 * - v4: a supported feature can have minimum version 0 (KAFKA-17011). In v3, such features must be omitted.
 * - v5: the client can send the cluster and node that it expects to reach (KIP-1242).
 *
 * The response uses the plain header in every version. For an unknown request version, the broker ignores the body and
 * sends a v0 response with UNSUPPORTED_VERSION and only API key 18.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const ApiVersionsRequest = message(
  "ApiVersionsRequest",
  { versions: "0-5", flexible: "3+" },
  {
    clientSoftwareName: string("3+", { ignorable: true }),
    clientSoftwareVersion: string("3+", { ignorable: true }),
    clusterId: string("5+", { nullable: true, default: null, ignorable: true }),
    nodeId: int32("5+", { default: -1, ignorable: true })
  }
)
export type ApiVersionsRequest = TypeOf<typeof ApiVersionsRequest>

export const ApiVersionsResponse = message(
  "ApiVersionsResponse",
  { versions: "0-5", flexible: "3+" },
  {
    errorCode: int16("0+"),
    apiKeys: array("0+", {
      apiKey: int16("0+", { mapKey: true }),
      minVersion: int16("0+"),
      maxVersion: int16("0+")
    }),
    throttleTimeMs: int32("1+", { ignorable: true }),
    supportedFeatures: array(
      "3+",
      {
        name: string("3+", { mapKey: true }),
        minVersion: int16("3+"),
        maxVersion: int16("3+")
      },
      { tag: 0, ignorable: true }
    ),
    finalizedFeaturesEpoch: int64("3+", { default: -1, tag: 1, ignorable: true }),
    finalizedFeatures: array(
      "3+",
      {
        name: string("3+", { mapKey: true }),
        maxVersionLevel: int16("3+"),
        minVersionLevel: int16("3+")
      },
      { tag: 2, ignorable: true }
    ),
    zkMigrationReady: bool("3+", { tag: 3, ignorable: true })
  }
)
export type ApiVersionsResponse = TypeOf<typeof ApiVersionsResponse>

export const ApiVersionsApi = readingApi(18, "ApiVersions", ApiVersionsRequest, ApiVersionsResponse, {
  goesTo: toController,
  plainResponseHeader: true
})
