/** Each compatibility rule, with both verdicts, in each draft that has its keywords. */
import { describe, expect, test } from "vitest"
import {
  closed,
  compare,
  DRAFT_4,
  DRAFT_6,
  DRAFT_7,
  DRAFT_2019,
  DRAFT_2020,
  INTEGER,
  NUMBER,
  object,
  STRING
} from "./Schemas.ts"

/** `wide` reads the data of `narrow`. The other way round breaks the rule at the path, with a message that has `says`. */
type Row = readonly [ruleAndPath: string, narrow: object, wide: object, says: string]

const tagged = (kind: string): object => object({ kind: { enum: [kind] } }, { required: ["kind"] })
const map = (values: object): object => ({ additionalProperties: values })

const ALL_DRAFTS: ReadonlyArray<Row> = [
  ["TYPE_NARROWED", INTEGER, NUMBER, "The writer allows number, but the reader accepts only integer"],
  ["TYPE_NARROWED", STRING, { type: ["string", "null"] }, "Add null to the reader's type"],
  ["TYPE_NARROWED", STRING, {}, "accepts only string"],
  ["TYPE_CHANGED", STRING, { anyOf: [STRING, { type: "null" }] }, "The writer allows null"],
  ["ENUM_NARROWED", { enum: ["a", "b"] }, { enum: ["c", "b", "a"] }, 'The writer allows "c"'],
  ["ENUM_ADDED", { ...STRING, enum: ["a"] }, STRING, "Remove the reader's enum"],
  ["MINIMUM_NARROWED", { minimum: 1 }, { minimum: 0 }, "a value >= 1, but the writer allows values >= 0"],
  ["MINIMUM_NARROWED", { minimum: 1 }, {}, "has no minimum"],
  ["MAXIMUM_NARROWED", { maximum: 9 }, { maximum: 9.5 }, "a value <= 9, but the writer allows values <= 9.5"],
  ["MAXIMUM_NARROWED", { maximum: 9 }, {}, "has no maximum"],
  ["MULTIPLE_OF_NARROWED", { multipleOf: 0.3 }, { multipleOf: 0.1 }, "a multiple of 0.3"],
  ["MULTIPLE_OF_NARROWED", { multipleOf: 2 }, {}, "a multiple of 2"],
  ["MIN_LENGTH_NARROWED", { minLength: 2 }, { minLength: 1 }, "minLength 2, but the writer has 1"],
  ["MAX_LENGTH_NARROWED", { maxLength: 2 }, {}, "maxLength 2, but the writer has no maximum"],
  ["PATTERN_ADDED", { pattern: "^a" }, {}, 'the pattern "^a"'],
  ["MIN_ITEMS_NARROWED", { minItems: 1 }, {}, "minItems 1, but the writer has no minimum"],
  ["MAX_ITEMS_NARROWED", { maxItems: 1 }, { maxItems: 2 }, "Raise or remove the reader's maxItems"],
  ["UNIQUE_ITEMS_ADDED", { uniqueItems: true }, { uniqueItems: false }, "allows duplicates"],
  ["TYPE_NARROWED []", { items: INTEGER }, { items: NUMBER }, "only integer"],
  ["MIN_PROPERTIES_NARROWED", { minProperties: 2 }, { minProperties: 1 }, "minProperties 2"],
  ["MAX_PROPERTIES_NARROWED", { maxProperties: 2 }, {}, "maxProperties 2"],
  ["REQUIRED_PROPERTY_ADDED .b", { required: ["a", "b"] }, { required: ["a"] }, "give it a default"],
  ['REQUIRED_PROPERTY_ADDED ["a b"]', { required: ["a b"] }, {}, "may omit it"],
  ["TYPE_NARROWED .a.b", object({ a: object({ b: INTEGER }) }), object({ a: object({ b: NUMBER }) }), "only integer"],
  ["PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL .a", object({ a: STRING }), object({}), "LENIENT"],
  ["PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL .a", closed({}), closed({ a: STRING }), "Keep the property"],
  [
    "PROPERTY_ADDED_TO_PARTIALLY_OPEN_CONTENT_MODEL .a",
    object({ a: INTEGER }, map(NUMBER)),
    object({}, map(NUMBER)),
    "Accept those values too"
  ],
  ["ADDITIONAL_PROPERTIES_REMOVED", closed({}), object({}), "allows no others"],
  ["ADDITIONAL_PROPERTIES_REMOVED", closed({}), closed({}, { patternProperties: { "^x": {} } }), "allows no others"],
  ["TYPE_NARROWED .*", map(INTEGER), map(NUMBER), "only integer"],
  ["PATTERN_PROPERTY_ADDED .*", { patternProperties: { "^x": STRING } }, {}, 'that match "^x"'],
  ["TYPE_NARROWED .*", { patternProperties: { x: INTEGER } }, { patternProperties: { x: NUMBER } }, "only integer"],
  ["DEPENDENCY_NARROWED .b", { dependencies: { a: ["b"] } }, {}, 'objects with "a"'],
  ["DEPENDENCY_NARROWED", { dependencies: { a: { maxProperties: 2 } } }, {}, "maxProperties 2"],
  ["MIN_LENGTH_NARROWED", { allOf: [STRING, { minLength: 1 }] }, { allOf: [STRING] }, "minLength 1"],
  ["UNION_BRANCH_REMOVED", { anyOf: [STRING, NUMBER] }, { anyOf: [NUMBER, { type: "null" }, STRING] }, "null"],
  [
    "UNION_BRANCH_REMOVED",
    { oneOf: [tagged("a"), tagged("b")] },
    { oneOf: [tagged("c"), tagged("b"), tagged("a")] },
    'object whose "kind" is "c"'
  ],
  ["ONE_OF_AMBIGUOUS", { oneOf: [NUMBER, INTEGER] }, NUMBER, "both branch 1 and branch 2"],
  ["NOT_EXTENDED", { not: NUMBER }, { not: INTEGER }, "Exclude no more than the writer does"]
]

const DRAFT_4_ONLY: ReadonlyArray<Row> = [
  ["MINIMUM_NARROWED", { minimum: 0, exclusiveMinimum: true }, { minimum: 0 }, "a value > 0"],
  ["MAXIMUM_NARROWED", { maximum: 0, exclusiveMaximum: true }, { maximum: 0, exclusiveMaximum: false }, "a value < 0"]
]

const SINCE_6: ReadonlyArray<Row> = [
  ["MINIMUM_NARROWED", { exclusiveMinimum: 0 }, { minimum: 0 }, "a value > 0"],
  ["MAXIMUM_NARROWED", { exclusiveMaximum: 0 }, { maximum: 0 }, "a value < 0"],
  ["ENUM_NARROWED", { const: 1 }, { enum: [1, 2] }, "must be 1"],
  ["CONTAINS_NARROWED", { contains: INTEGER }, { contains: NUMBER }, "too few or too many"],
  ["PROPERTY_NAMES_NARROWED", { propertyNames: { maxLength: 1 } }, { propertyNames: { maxLength: 2 } }, "names"],
  ["TYPE_CHANGED .a", object({ a: false }), object({ a: true }), "accepts no value"]
]

const SINCE_7: ReadonlyArray<Row> = [
  ["CONDITION_NARROWED .b", { if: tagged("a"), else: { required: ["b"] } }, {}, "The reader's else"],
  // biome-ignore lint/suspicious/noThenProperty: the keyword of JSON Schema
  ["CONDITION_NARROWED", { if: NUMBER, then: { minimum: 1 } }, { if: NUMBER, then: { minimum: 0 } }, "reader's then"]
]

const SINCE_2019: ReadonlyArray<Row> = [
  ["DEPENDENCY_NARROWED .c", { dependentRequired: { a: ["b", "c"] } }, { dependentRequired: { a: ["b"] } }, '"a"'],
  ["DEPENDENCY_NARROWED .b", { dependentSchemas: { a: { required: ["b"] } } }, {}, '"a"'],
  ["CONTAINS_NARROWED", { contains: STRING, minContains: 2 }, { contains: STRING }, "minContains"],
  ["CONTAINS_NARROWED", { contains: STRING, maxContains: 2 }, { contains: STRING, maxContains: 3 }, "maxContains"],
  ["TYPE_NARROWED []", { unevaluatedItems: INTEGER }, { unevaluatedItems: NUMBER }, "only integer"],
  [
    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL .b",
    { allOf: [object({ a: STRING })], unevaluatedProperties: false },
    { allOf: [object({ a: STRING }), object({ b: STRING })], unevaluatedProperties: false },
    "allows no others"
  ]
]

const tuples = (prefix: string, rest: string): ReadonlyArray<Row> => [
  ["TYPE_NARROWED [1]", { [prefix]: [STRING, INTEGER] }, { [prefix]: [STRING, NUMBER] }, "only integer"],
  ["TYPE_NARROWED []", { [prefix]: [STRING], [rest]: INTEGER }, { [prefix]: [STRING], [rest]: NUMBER }, "only integer"],
  ["ITEM_ADDED_TO_OPEN_CONTENT_MODEL [1]", { [prefix]: [STRING, STRING] }, { [prefix]: [STRING] }, "Close a tuple"],
  [
    "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL [1]",
    { [prefix]: [STRING], [rest]: false },
    { [prefix]: [STRING, STRING], [rest]: false },
    "Keep the item"
  ]
]
const BEFORE_2020 = tuples("items", "additionalItems")

describe.each([
  ["4", DRAFT_4, [DRAFT_4_ONLY, BEFORE_2020]],
  ["6", DRAFT_6, [SINCE_6, BEFORE_2020]],
  ["7", DRAFT_7, [SINCE_6, SINCE_7, BEFORE_2020]],
  ["2019-09", DRAFT_2019, [SINCE_6, SINCE_7, SINCE_2019, BEFORE_2020]],
  ["2020-12", DRAFT_2020, [SINCE_6, SINCE_7, SINCE_2019, tuples("prefixItems", "items")]]
])("draft %s", (_, draft, groups) => {
  const order = (field: object): object => object({ field }, { ...draft, title: "Order" })

  test.each([...ALL_DRAFTS, ...groups.flat()])("%s: %j", (ruleAndPath, narrow, wide, says) => {
    const [, rule, path] = /^(\w+) ?(.*)/.exec(ruleAndPath)!
    expect(compare(order(wide), order(narrow))).toEqual([])
    expect(compare(order(narrow), order(wide))).toEqual([
      { rule, path: `Order.field${path}`, message: expect.stringContaining(says) }
    ])
  })
})
