import { expect, test } from "vitest"
import { coordinatorPartition, javaStringHash } from "../../src/coordinator/CoordinatorPartition.ts"

test("String.hashCode of Java", () => {
  expect(javaStringHash("")).toBe(0)
  expect(javaStringHash("hello")).toBe(99162322)
  expect(javaStringHash("polygenelubricants")).toBe(-2147483648)
  expect(javaStringHash("grüße-😀")).toBe(347391577)
})

test("a group maps to the same partition as in Apache Kafka 4.3.1, whatever the sign of its hash", () => {
  const written = {
    payments: 13,
    billing: 9,
    "my-group": 12,
    "orders-consumer": 40,
    polygenelubricants: 0,
    "grüße-😀": 27
  }
  for (const [group, partition] of Object.entries(written)) expect(coordinatorPartition(group, 50)).toBe(partition)
  expect(coordinatorPartition("polygenelubricants", 7)).toBe(0)
})
