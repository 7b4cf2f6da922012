/** Generates the binary encoding of random values, without the code of the encoder. */
import type { AvroType } from "../../src/avro/AvroType.ts"
import type { Random } from "./RandomSchemas.ts"

const TEXTS = ["", "RED", "NaN", "12", "abc", "string", "map", "null", "constructor", '\ufeff"é\n😀']
const FLOATS = [0, -0, 1, 0.1, -1e20, 1e-40, Number.NaN, Number.POSITIVE_INFINITY]
const DEPTH_MAX = 12

const varint = (value: number | bigint): Array<number> => {
  let rest = value < 0 ? -2n * BigInt(value) - 1n : 2n * BigInt(value)
  const bytes: Array<number> = []
  for (; rest >= 128n; rest /= 128n) bytes.push(128 + Number(rest % 128n))
  return [...bytes, Number(rest)]
}

const sized = (bytes: Iterable<number>): Array<number> => [...varint([...bytes].length), ...bytes]

/** Returns undefined if the value became too deep. Some recursive types have no finite value. */
export const randomPayload = (root: AvroType, random: Random, longBitsMax = 64): Uint8Array | undefined => {
  const bytes: Array<number> = []
  const integer = (bitsMax: number): Array<number> => {
    const bits = (BigInt(random.below(2 ** 32)) << 32n) | BigInt(random.below(2 ** 32))
    return varint(BigInt.asIntN(random.percent(30) ? bitsMax : random.below(bitsMax), bits))
  }
  const float = () => (random.percent(50) ? random.pick(FLOATS) : random.below(2 ** 32) / 7 ** random.below(30))
  const scalar = (type: AvroType): Iterable<number> => {
    if (type.kind === "boolean") return [random.below(2)]
    if (type.kind === "int" || type.kind === "long") return integer(type.kind === "int" ? 32 : longBitsMax)
    if (type.kind === "float") return new Uint8Array(Float32Array.of(float()).buffer)
    if (type.kind === "double") return new Uint8Array(Float64Array.of(float()).buffer)
    if (type.kind === "string") return sized(Buffer.from(random.pick(TEXTS)))
    if (type.kind === "enum") return varint(random.below(type.symbols.length))
    // These bytes are also a decimal in its shortest form, which fits the precisions of `RandomSchemas.ts`.
    if (type.kind === "bytes") {
      return sized([1 + random.below(254), ...Array.from({ length: random.below(10) }, () => random.below(256))])
    }
    if (type.kind !== "fixed") return []
    const sign = random.pick([0, 255])
    return Array.from({ length: type.size }, (_, i) => (i < type.size - 2 ? sign : random.below(256)))
  }
  const write = (type: AvroType, depth: number): boolean => {
    if (depth > DEPTH_MAX) return false
    if (type.kind === "record") return [...type.fields.values()].every((field) => write(field.type, depth + 1))
    if (type.kind === "union") {
      const position = random.below(type.branches.length)
      bytes.push(...varint(position))
      return type.branches.length > 0 && write(type.branches[position]!, depth)
    }
    if (!("element" in type)) {
      bytes.push(...scalar(type))
      return true
    }
    const keys = random.shuffled(TEXTS).slice(0, random.below(3))
    if (keys.length > 0) bytes.push(...varint(keys.length))
    for (const key of keys) {
      if (type.kind === "map") bytes.push(...sized(Buffer.from(key)))
      if (!write(type.element, depth + 1)) return false
    }
    bytes.push(0)
    return true
  }
  return write(root, 0) ? Uint8Array.from(bytes) : undefined
}
