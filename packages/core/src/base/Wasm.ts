/**
 * A small WebAssembly assembler for the loops that JavaScript runs too slowly. Programs are written as nested
 * expressions, so there is no binary blob and no build step. All variables are 32-bit integers, and comparisons are
 * unsigned.
 */

export type Code = ReadonlyArray<number>
/** An expression or a constant. */
export type Value = Code | number
/** A parameter or local variable. As an expression, it reads the variable. */
export type Variable = readonly [0x20, number]

const I32 = 0x7f
const VOID = 0x40
const END = 0x0b
const PAGE_BYTES = 65_536

const unsigned = (value: number): Code => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)])
const signed = (value: number): Code =>
  value >= -64 && value < 64 ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...signed(value >> 7)]
const codeOf = (value: Value): Code => (typeof value === "number" ? [0x41, ...signed(value)] : value)

export const variable = (index: number): Variable => [0x20, index]

const operator =
  (...opcode: Code) =>
  (left: Value, right: Value): Code => [...codeOf(left), ...codeOf(right), ...opcode]

export const equal = operator(0x46)
export const less = operator(0x49)
export const greater = operator(0x4b)
export const atLeast = operator(0x4f)
export const add = operator(0x6a)
export const subtract = operator(0x6b)
export const and = operator(0x71)
export const or = operator(0x72)
export const xor = operator(0x73)
export const shiftLeft = operator(0x74)
export const shiftRight = operator(0x76)

const loader =
  (...opcode: Code) =>
  (address: Code, offset = 0): Code => [...address, ...opcode, 0, ...unsigned(offset)]
const storer =
  (...opcode: Code) =>
  (address: Code, offset: number, value: Code): Code => [...address, ...value, ...opcode, 0, ...unsigned(offset)]

export const load8 = loader(0x2d)
export const load16 = loader(0x2f)
export const load32 = loader(0x28)
const load64 = loader(0x29)
export const store8 = storer(0x3a)
const store64 = storer(0x37)

/** The units that are loaded, XORed and stored in one instruction. Some CPUs have no `vectors`. */
export const LANES = {
  vectors: { bytes: 16, load: loader(0xfd, 0x00), xor: operator(0xfd, 0x51), store: storer(0xfd, 0x0b) },
  words: { bytes: 8, load: load64, xor: operator(0x85), store: store64 }
}
export type Lane = (typeof LANES)["words"]

export const set = ([, index]: Variable, value: Value): Code => [...codeOf(value), 0x21, index]
export const advance = (target: Variable, by: Value): Code => set(target, add(target, by))

export const when = (condition: Code, then: ReadonlyArray<Code>, otherwise: ReadonlyArray<Code> = []): Code => [
  ...[...condition, 0x04, VOID],
  ...then.flat(),
  ...[0x05, ...otherwise.flat(), END]
]
export const doWhile = (body: ReadonlyArray<Code>, condition: Code): Code => [
  ...[0x03, VOID],
  ...body.flat(),
  ...[...condition, 0x0d, 0, END]
]
export const whileDo = (condition: Code, body: ReadonlyArray<Code>): Code => when(condition, [doWhile(body, condition)])
/** Repeats `body` until one of its own statements, not a nested one, is a `breakIf` whose condition holds. */
export const loop = (body: ReadonlyArray<Code>): Code => [0x02, VOID, 0x03, VOID, ...body.flat(), 0x0c, 0, END, END]
export const breakIf = (condition: Code): Code => [...condition, 0x0d, 1]
export const returnIf = (condition: Code, value: Value): Code => when(condition, [codeOf(value), [0x0f]])

export interface WasmFunction {
  readonly parameters: number
  /** The number of variables after the parameters. */
  readonly locals: number
  readonly body: ReadonlyArray<Code>
  readonly result: Value
}

/** The subset of the `WebAssembly` global that is used here. TypeScript ships its types only with the DOM library. */
declare const WebAssembly: {
  readonly validate: (bytes: Uint8Array<ArrayBuffer>) => boolean
  readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
  readonly Instance: new (module: object, imports: object) => { readonly exports: unknown }
}

const sized = (content: Code): Code => [...unsigned(content.length), ...content]
const name = (text: string): Code => sized(Array.from(text, (character) => character.charCodeAt(0)))
const section = (id: number, items: ReadonlyArray<Code>): Code => [id, ...sized([items.length, ...items.flat()])]

/** Compiles a module that exports `functions`. Returns undefined if this CPU lacks one of their instructions. */
export function compile(functions: Readonly<Record<string, WasmFunction>>): object | undefined {
  const each = (item: (one: WasmFunction, index: number, key: string) => Code): ReadonlyArray<Code> =>
    Object.entries(functions).map(([key, one], index) => item(one, index, key))
  const types = each(({ parameters }) => [0x60, ...sized(new Array<number>(parameters).fill(I32)), 1, I32])
  const imports = [[...name("host"), ...name("memory"), 2, 0, 0]]
  const typeIndexes = each((_, index) => [index])
  const exports = each((_, index, key) => [...name(key), 0, index])
  const bodies = each(({ locals, body, result }) => sized([1, locals, I32, ...body.flat(), ...codeOf(result), END]))
  const binary = Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00],
    ...[
      section(1, types),
      section(2, imports),
      section(3, typeIndexes),
      section(7, exports),
      section(10, bodies)
    ].flat()
  ])
  return WebAssembly.validate(binary) ? new WebAssembly.Module(binary) : undefined
}

/** Creates an instance with its own zeroed memory. The memory cannot grow, because that would detach its views. */
export function instantiate<Exports>(
  module: object,
  bytes: number
): { readonly exports: Exports; readonly buffer: ArrayBuffer } {
  const pages = Math.ceil(bytes / PAGE_BYTES)
  const memory = new WebAssembly.Memory({ initial: pages, maximum: pages })
  return { exports: new WebAssembly.Instance(module, { host: { memory } }).exports as Exports, buffer: memory.buffer }
}
