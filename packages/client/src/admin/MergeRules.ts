/** Says which requests can go out as one, and which part of the response belongs to each. It is pure. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { codecOf, type Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi, type DeleteTopicsRequest } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { ImportBatchesApi } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { PreviewConfigsApi } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import {
  ValidateRequestApi,
  type ValidateRequestRequest
} from "@chronik-effect/core/protocol/private/ValidateRequest.ts"
import { RESOURCE_TYPES } from "./ConfigAdmin.ts"

/** The most requests in one. ValidateRequest looks for an error only among this many topics, and ImportBatches takes no more. */
export const MERGED_MAX = 100
export const MERGED_PARTITIONS_MAX = 2_000
export const MERGED_BYTES_MAX = 1024 * 1024
const MANY_IMPORTS_FROM = 1
/** Stands for the broker's default, which is unknown. */
const ASSUMED_PARTITIONS = 50

/** What one request is about. */
export interface Subject {
  /** A broker rejects a request that has a name twice. */
  readonly name: string
  /** Only requests with the same options are merged. */
  readonly options?: unknown
  readonly partitions?: number | undefined
  /** The size of its records. */
  readonly bytes?: number | undefined
}

export interface MergeRule<Req = unknown, Res = unknown> {
  /** Returns undefined unless the request is about one subject, and can be merged. */
  subjectOf(request: Req, version: number): Subject | undefined
  join(requests: ReadonlyArray<Req>): Req
  /** Returns the response to each request. A request without one must be sent alone. */
  split(response: Res, requests: ReadonlyArray<Req>): ReadonlyArray<Res | undefined>
}

const rule = <Req, Res>(api: Api<Req, Res>, merge: MergeRule<Partially<Req>, Res>): [number, MergeRule] => [
  api.key,
  merge
]

const only = <A>(items: ReadonlyArray<A> | null | undefined): A | undefined =>
  items?.length === 1 ? items[0] : undefined

type ItemOf<List> = NonNullable<List> extends ReadonlyArray<infer Item> ? Item : never

/** The rule of an API whose request and response each have a list, with an entry for each name. */
function byName<Req, Res, Asked extends keyof Partially<Req>, Told extends keyof Res>(
  api: Api<Req, Res>,
  [asked, subjectIn]: [Asked, (entry: ItemOf<Partially<Req>[Asked]>) => Subject | undefined],
  [told, nameIn]: [Told, (row: ItemOf<Res[Told]>) => string | null]
): [number, MergeRule] {
  const fieldsOf = (request: Partially<Req>) => request as Record<Asked, unknown>
  const entryOf = (request: Partially<Req>) =>
    only(fieldsOf(request)[asked] as ReadonlyArray<ItemOf<Partially<Req>[Asked]>>)
  return rule(api, {
    subjectOf: (request) => {
      const entry = entryOf(request)
      const subject = entry && subjectIn(entry)
      return subject
        ? { ...subject, options: [subject.options, { ...fieldsOf(request), [asked]: undefined }] }
        : undefined
    },
    join: (requests) => ({ ...fieldsOf(requests[0]!), [asked]: requests.map(entryOf) }) as Partially<Req>,
    split: (response, requests) => {
      const rows = Map.groupBy(response[told] as ReadonlyArray<ItemOf<Res[Told]>>, nameIn)
      return requests.map((request) => ({ ...response, [told]: rows.get(subjectIn(entryOf(request)!)!.name) ?? [] }))
    }
  })
}

/** Only a broker itself has its configs. */
const ofResource = ({
  resourceType,
  resourceName = ""
}: Partially<{ resourceType: number; resourceName: string }>): Subject | undefined =>
  resourceType === RESOURCE_TYPES.topic || resourceType === RESOURCE_TYPES.group
    ? { name: resourceName, options: resourceType }
    : undefined

type Deletion = Partially<DeleteTopicsRequest>

/** Returns the name or the id of the one topic. */
function deletedIn({ topics = [], topicNames = [] }: Deletion): Subject | undefined {
  const name = only([...topicNames, ...topics.map(({ name, topicId = ZERO_UUID }) => name ?? topicId)])
  return name === undefined ? undefined : { name, options: topics[0]?.name === null }
}

const joinDeletions = (requests: ReadonlyArray<Deletion>): Deletion => ({
  ...requests[0],
  topics: requests.flatMap(({ topics = [] }) => topics),
  topicNames: requests.flatMap(({ topicNames = [] }) => topicNames)
})

function deletionIn({ apiVersion = 0, body }: Partially<ValidateRequestRequest>): Deletion {
  const bytes = Buffer.from(body as Uint8Array)
  return codecOf(DeleteTopicsApi.request, apiVersion).decode(new Reader(bytes, 0, bytes.length))
}

export const MERGE_RULES: ReadonlyMap<number, MergeRule> = new Map([
  byName(MetadataApi, ["topics", ({ name }) => (name ? { name } : undefined)], ["topics", ({ name }) => name]),
  byName(
    ListOffsetsApi,
    ["topics", ({ name = "", partitions }) => ({ name, partitions: partitions?.length })],
    ["topics", ({ name }) => name]
  ),
  byName(
    DeleteRecordsApi,
    ["topics", ({ name = "", partitions }) => ({ name, partitions: partitions?.length })],
    ["topics", ({ name }) => name]
  ),
  byName(DescribeConfigsApi, ["resources", ofResource], ["results", ({ resourceName }) => resourceName]),
  byName(IncrementalAlterConfigsApi, ["resources", ofResource], ["responses", ({ resourceName }) => resourceName]),
  byName(
    CreateTopicsApi,
    [
      "topics",
      ({ name = "", numPartitions: count = -1 }) => ({ name, partitions: count < 0 ? ASSUMED_PARTITIONS : count })
    ],
    ["topics", ({ name }) => name]
  ),
  byName(
    CreatePartitionsApi,
    ["topics", ({ name = "", count }) => ({ name, partitions: count })],
    ["results", ({ name }) => name]
  ),
  rule(DeleteTopicsApi, {
    subjectOf: deletedIn,
    join: joinDeletions,
    split: (response, requests) =>
      requests.map((request) => {
        const { name, options: isById } = deletedIn(request)!
        return {
          ...response,
          responses: response.responses.filter((row) => (isById ? row.topicId : row.name) === name)
        }
      })
  }),
  rule(ValidateRequestApi, {
    subjectOf: (request) => {
      const subject = request.apiKey === DeleteTopicsApi.key ? deletedIn(deletionIn(request)) : undefined
      return subject && { ...subject, options: [request.apiVersion, subject.options] }
    },
    join: (requests) => {
      const writer = new Writer()
      codecOf(DeleteTopicsApi.request, requests[0]!.apiVersion!).encode(writer, joinDeletions(requests.map(deletionIn)))
      return { ...requests[0], body: Buffer.concat(writer.finish()) }
    },
    // A rejection does not say which topic it is about.
    split: (response, requests) =>
      requests.map(() => (response.rejectionCode === ErrorCode.NONE ? response : undefined))
  }),
  rule(DescribePermissionApi, {
    subjectOf: ({ operation, resourceType, name }) => ({ name: `${operation} ${resourceType} ${name}` }),
    join: ([first, ...more]) => ({ ...first, more }),
    split: (response, requests) =>
      requests.map((_, at) => {
        const answer = at === 0 ? response : response.more[at - 1]
        return answer && { ...response, isPermitted: answer.isPermitted }
      })
  }),
  rule(ImportBatchesApi, {
    subjectOf: ({ topicId, partition, records, more }, version) =>
      version < MANY_IMPORTS_FROM || more?.length
        ? undefined
        : { name: `${topicId} ${partition}`, bytes: records?.length },
    join: ([first, ...more]) => ({ ...first, more }),
    split: (response, requests) => {
      const missing = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: response.errorMessage, endOffset: -1 }
      return requests.map((_, at) => ({ ...response, ...(at > 0 && (response.more[at - 1] ?? missing)), more: [] }))
    }
  }),
  rule(PreviewConfigsApi, {
    subjectOf: (request) => {
      const subject = request.resourceType === RESOURCE_TYPES.topic ? ofResource(request) : undefined
      return subject && { ...subject, partitions: request.replicas?.length }
    },
    join: (requests) => ({
      ...requests[0],
      moreTopics: requests.slice(1).map(({ resourceName = "", configs = [] }) => ({ resourceName, configs })),
      replicas: requests.flatMap(({ replicas = [] }) => replicas)
    }),
    split: (response, requests) => {
      let end = 0
      return requests.map(({ replicas = [] }) => {
        end += replicas.length
        const isCovered = response.errorCode === ErrorCode.NONE && response.hasMoreTopics
        return isCovered ? { ...response, replicas: response.replicas.slice(end - replicas.length, end) } : undefined
      })
    }
  })
])
