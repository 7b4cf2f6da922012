/** Loads the rules of a schema format on first use. */
import type { SchemaType } from "../model/SchemaFormat.ts"
import { jobRunner, type RunJob } from "./RuleJob.ts"

const LOADERS: Readonly<Record<SchemaType, () => Promise<RunJob>>> = {
  AVRO: async () => jobRunner((await import("../avro/AvroFormat.ts")).avroFormat),
  JSON: async () => jobRunner((await import("../json/JsonFormat.ts")).jsonFormat),
  PROTOBUF: async () => {
    const { protobufFormat, serializeProtobuf } = await import("../protobuf/ProtobufFormat.ts")
    return jobRunner(protobufFormat, serializeProtobuf)
  }
}

const loaded: Partial<Record<SchemaType, Promise<RunJob>>> = {}

export const loadFormat = (type: SchemaType): Promise<RunJob> => (loaded[type] ??= LOADERS[type]())
