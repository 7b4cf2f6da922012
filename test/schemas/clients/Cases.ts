/** The schemas and values that every client registers, writes and reads. */

export interface Step {
  readonly schema: string
  readonly value: object
}

export interface Case {
  readonly name: string
  readonly type: "AVRO" | "PROTOBUF" | "JSON"
  /** The first version, a compatible change and an incompatible change. */
  readonly steps: ReadonlyArray<Step>
  /** The full name of the Protobuf message. */
  readonly message?: string
  /** A schema that the steps refer to. Its subject has the same name. */
  readonly reference?: { readonly name: string; readonly schema: string }
  /** The record names its schema with a GUID in a header. */
  readonly header?: boolean
}

/** Returns three steps: the second adds the field `note`, and the third changes the type of `id`. */
const evolve = (schema: (idType: string, note: boolean) => string, value: object, numberType: string): Array<Step> => [
  { schema: schema("string", false), value: { id: "a-1", ...value } },
  { schema: schema("string", true), value: { id: "a-2", ...value, note: "größer ✓" } },
  { schema: schema(numberType, true), value: { id: 3, ...value, note: "rejected" } }
]

const avro = (name: string, fields: ReadonlyArray<object>, value: object): Case => {
  const note = { name: "note", type: ["null", "string"], default: null }
  const schema = (type: string, withNote: boolean) => {
    const all = [{ name: "id", type }, ...fields, ...(withNote ? [note] : [])]
    return JSON.stringify({ type: "record", name: "Order", namespace: "shop", fields: all })
  }
  return { name, type: "AVRO", steps: evolve(schema, value, "int") }
}

const json = (name: string, fields: object, value: object): Case => {
  const schema = (type: string, withNote: boolean) => {
    const properties = { id: { type }, ...fields, ...(withNote ? { note: { type: "string" } } : {}) }
    return JSON.stringify({ title: "Order", type: "object", properties, required: ["id"], additionalProperties: false })
  }
  return { name, type: "JSON", steps: evolve(schema, value, "integer") }
}

/** In `body`, FIELDS stands for the fields that change. */
const protobuf = (name: string, message: string, body: string, value: object): Case => {
  const schema = (type: string, withNote: boolean) => {
    const fields = `${type} id = 1;${withNote ? " string note = 2;" : ""}`
    return `syntax = "proto3";\npackage shop;\n${body.replace("FIELDS", fields)}\n`
  }
  return { name, type: "PROTOBUF", message, steps: evolve(schema, value, "int32") }
}

const ORDER = { count: -7, price: 2.5, state: "PAID", tags: ["x", "y"], stock: { berlin: 3 } }
const CUSTOMER = { customer: { name: "Ada" } }

const avroRecord = avro(
  "avro",
  [
    { name: "count", type: "long" },
    { name: "price", type: "double" },
    { name: "state", type: { type: "enum", name: "State", symbols: ["NEW", "PAID"] } },
    { name: "tags", type: { type: "array", items: "string" } },
    { name: "stock", type: { type: "map", values: "int" } }
  ],
  ORDER
)

/** The map comes last, because the clients disagree on the index of a message that follows a map field. */
const protobufNested = protobuf(
  "protobuf-nested",
  "shop.Order.Line",
  `message Other { bool flag = 1; }
   message Order { message Box { int32 size = 1; } message Line { FIELDS } map<string, int32> stock = 1; }`,
  {}
)

const jsonObject = json(
  "json",
  {
    count: { type: "integer" },
    price: { type: "number", minimum: 0 },
    state: { enum: ["NEW", "PAID"] },
    tags: { type: "array", items: { type: "string" } },
    stock: { type: "object", additionalProperties: { type: "integer" } }
  },
  ORDER
)

const inHeader = (one: Case): Case => ({ ...one, name: `${one.name}-header`, header: true })

export const CASES: ReadonlyArray<Case> = [
  avroRecord,
  inHeader(avroRecord),
  {
    ...avro("avro-reference", [{ name: "customer", type: "shop.Customer" }], CUSTOMER),
    reference: {
      name: "shop.Customer",
      schema: `{"type":"record","name":"Customer","namespace":"shop","fields":[{"name":"name","type":"string"}]}`
    }
  },
  protobuf(
    "protobuf",
    "shop.Order",
    `message Order {
       FIELDS sint32 count = 3; double price = 4; State state = 5; repeated string tags = 6;
       map<string, int32> stock = 7; oneof payment { string card = 8; string iban = 9; } optional int32 rank = 10;
       enum State { NEW = 0; PAID = 1; }
     }`,
    { ...ORDER, iban: "DE02", rank: 4 }
  ),
  protobuf("protobuf-second", "shop.Order", "message Other { bool flag = 1; } message Order { FIELDS }", {}),
  protobufNested,
  inHeader(protobufNested),
  protobuf(
    "protobuf-timestamp",
    "shop.Order",
    `import "google/protobuf/timestamp.proto"; message Order { FIELDS google.protobuf.Timestamp at = 3; }`,
    { at: "2024-05-06T07:08:09Z" }
  ),
  {
    ...protobuf(
      "protobuf-reference",
      "shop.Order",
      `import "customer.proto"; message Order { FIELDS Customer customer = 3; }`,
      CUSTOMER
    ),
    reference: {
      name: "customer.proto",
      schema: `syntax = "proto3"; package shop; message Customer { string name = 1; }`
    }
  },
  jsonObject,
  inHeader(jsonObject),
  {
    ...json("json-reference", { customer: { $ref: "customer.json" } }, CUSTOMER),
    reference: {
      name: "customer.json",
      schema: `{"$id":"customer.json","type":"object","properties":{"name":{"type":"string"}}}`
    }
  }
]
