/**
 * Everything that clients can see of a broker's data, as plain JSON. Two images of one data directory must be equal,
 * whichever broker versions served them.
 *
 * The later broker may have compacted a log further, so only the newest value of each key counts there. Contents are
 * represented by their CRC.
 */
import { crc32 } from "node:zlib"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { baseOffset, endOffset, recordsCount, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Wire } from "../conformance/oracle/Wire.ts"

const BYTES_MAX = 1 << 24
const RECORDS_BYTES_MAX = 1 << 26
/** The config sources that are not dynamic: static broker settings and built-in defaults. */
const UNSET = new Set([4, 5])
const TOPIC = 2
const BROKER = 4
const GROUP = 32

type Ask = <Req, Res>(api: Api<Req, Res>, version: number, request: Partially<Req>) => Promise<Res>

const asking =
  (wire: Wire): Ask =>
  async (api, version, request) => {
    const frame = await wire.ask(Buffer.concat(encodeRequestFrame(api, version, 1, "image", request)))
    if (typeof frame === "string") throw new Error(`${api.name}: the connection is ${frame}`)
    return decodeResponse(api, version, frame, 0, frame.length).value
  }

const sorted = <A>(values: ReadonlyArray<A>): ReadonlyArray<A> =>
  [...values].sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))

const offsetAt = async (ask: Ask, name: string, partitionIndex: number, timestamp: number) => {
  const topics = [{ name, partitions: [{ partitionIndex, timestamp }] }]
  const {
    errorCode,
    timestamp: found,
    offset
  } = (await ask(ListOffsetsApi, 1, { replicaId: -1, topics })).topics[0]!.partitions[0]!
  return { errorCode, timestamp: found, offset }
}

/** Returns the whole batches of a partition, as fetched. */
const batchesOf = async (ask: Ask, topic: string, partition: number, start: number, end: number) => {
  const batches: Array<Uint8Array> = []
  for (let offset = start; offset < end;) {
    const partitions = [{ partition, fetchOffset: offset, partitionMaxBytes: BYTES_MAX }]
    const response = await ask(FetchApi, 4, {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: BYTES_MAX,
      topics: [{ topic, partitions }]
    })
    const { errorCode, records } = response.responses[0]!.partitions[0]!
    if (errorCode !== 0 || records === null) throw new Error(`${topic}-${partition} at ${offset}: error ${errorCode}`)
    const bytes = Buffer.from(records as Uint8Array)
    if (bytes.length === 0) throw new Error(`${topic}-${partition} has nothing at ${offset} of ${end}`)
    for (let at = 0; at + 61 <= bytes.length && at + sizeInBytes(bytes, at) <= bytes.length;) {
      batches.push(bytes.subarray(at, at + sizeInBytes(bytes, at)))
      offset = endOffset(bytes, at)
      at += sizeInBytes(bytes, at)
    }
  }
  return batches
}

const newestOfKeys = (batches: ReadonlyArray<Uint8Array>) => {
  const newest = new Map<string, string>()
  for (const batch of batches) {
    const records = openRecords(batch, 0, decompress, RECORDS_BYTES_MAX)
    if (records instanceof CompressionFault) throw new Error(records.message)
    while (records.next()) {
      const value = records.value()
      const key = Buffer.from(records.key() ?? []).toString()
      newest.set(key, `${records.offset}: ${value === null ? "deleted" : crc32(value)}`)
    }
  }
  return sorted([...newest])
}

const topicImage = async (ask: Ask, topic: string, partitions: number, compacted: boolean) => {
  const logs = []
  for (let partition = 0; partition < partitions; partition++) {
    const [start, end] = [await offsetAt(ask, topic, partition, -2), await offsetAt(ask, topic, partition, -1)]
    const batches = await batchesOf(ask, topic, partition, start.offset, end.offset)
    const whole = batches.filter((batch) => recordsCount(batch, 0) > 0)
    const producers = await ask(DescribeProducersApi, 0, { topics: [{ name: topic, partitionIndexes: [partition] }] })
    const active = producers.topics[0]!.partitions[0]!.activeProducers
    logs.push({
      start: compacted ? 0 : start.offset,
      end: end.offset,
      batches: compacted
        ? newestOfKeys(batches)
        : whole.map((batch) => [baseOffset(batch, 0), recordsCount(batch, 0), crc32(batch.subarray(21))]),
      producers: sorted(active.map((one) => [one.producerId, one.producerEpoch, one.lastSequence]))
    })
  }
  return logs
}

const configsOf = async (ask: Ask, resourceType: number, resourceName: string) => {
  const resources = [{ resourceType, resourceName, configurationKeys: null }]
  const { errorCode, configs } = (await ask(DescribeConfigsApi, 1, { resources })).results[0]!
  if (errorCode !== 0) throw new Error(`configs of ${resourceName}: error ${errorCode}`)
  const set = configs.filter(({ configSource }) => !UNSET.has(configSource))
  return sorted(set.map(({ name, value, configSource }) => [name, value, configSource]))
}

const groupImage = async (ask: Ask, groupId: string, type: string) => {
  const offsets = (await ask(OffsetFetchApi, 5, { groupId, topics: null })).topics
  const classic = (await ask(DescribeGroupsApi, 5, { groups: [groupId] })).groups[0]!
  const consumer = (await ask(ConsumerGroupDescribeApi, 0, { groupIds: [groupId] })).groups[0]!
  const members = classic.members.map((member) => ({
    ...member,
    memberMetadata: crc32(member.memberMetadata),
    memberAssignment: crc32(member.memberAssignment)
  }))
  const described = type === "consumer" ? { ...consumer, members: sorted(consumer.members) } : { ...classic, members }
  const committed = offsets.map(({ name, partitions }) => [name, sorted(partitions)])
  return { type, offsets: sorted(committed), described }
}

/** Lists the groups, and retries while the coordinator is loading them. */
const listedGroups = async (ask: Ask) => {
  while (true) {
    const { errorCode, groups } = await ask(ListGroupsApi, 5, {})
    if (errorCode === ErrorCode.NONE) return groups
    if (errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) throw new Error(`ListGroups: error ${errorCode}`)
  }
}

/** Returns the image. `times` lists, per topic, timestamps to look up in its first partition. */
export const imageOf = async (
  port: number,
  times: Readonly<Record<string, ReadonlyArray<number>>>
): Promise<unknown> => {
  const wire = await Wire.connect("127.0.0.1", port)
  try {
    const ask = asking(wire)
    const image: Record<string, unknown> = {}
    for (const { name, isInternal, partitions } of (await ask(MetadataApi, 1, { topics: null })).topics) {
      const configs = await configsOf(ask, TOPIC, name!)
      const compacted = configs.some(([config, value]) => config === "cleanup.policy" && value === "compact")
      const logs = isInternal ? partitions.length : await topicImage(ask, name!, partitions.length, compacted)
      image[`topic ${name}`] = { configs, logs }
    }
    for (const { groupId, groupType } of await listedGroups(ask)) {
      const name = `group ${groupId}`
      if (name in image) throw new Error(`${name} is listed twice`)
      image[name] = {
        ...(await groupImage(ask, groupId, groupType.toLowerCase())),
        configs: await configsOf(ask, GROUP, groupId)
      }
    }
    for (const [topic, asked] of Object.entries(times)) {
      image[`times of ${topic}`] = await Promise.all(asked.map((time) => offsetAt(ask, topic, 0, time)))
    }
    image.brokers = [await configsOf(ask, BROKER, "1"), await configsOf(ask, BROKER, "")]
    const quotas = (await ask(DescribeClientQuotasApi, 1, { components: [], strict: false })).entries ?? []
    image.quotas = sorted(quotas.map(({ entity, values }) => ({ entity: sorted(entity), values: sorted(values) })))
    return JSON.parse(JSON.stringify(image))
  } finally {
    wire.close()
  }
}
