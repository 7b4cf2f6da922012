/** Chooses the codec for a type of schema. Each format's libraries are loaded when that format is first used. */
import type { MakeCodec } from "../model/SchemaFormat.ts"

const LOADERS = new Map<string, () => Promise<MakeCodec>>([
  ["AVRO", async () => (await import("../avro/AvroCodec.ts")).makeAvroCodec],
  ["JSON", async () => (await import("../json/JsonCodec.ts")).makeJsonCodec],
  ["PROTOBUF", async () => (await import("../protobuf/ProtobufCodec.ts")).makeProtobufCodec]
])

/** Returns undefined for a type that only another registry supports. */
export const loadCodec = async (type: string): Promise<MakeCodec | undefined> => LOADERS.get(type)?.()
