/** The queue library sets `retention.unfinished` by itself, so not even a held upgrade may lose it in the restore of a cluster. */
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { newDisk, startNode } from "./ArchivingNode.ts"

const KEEP = { "retention.unfinished": "keep", "retention.ms": "86400000" }
const EXPIRE = { "retention.unfinished": "expire" }

test.each([false, true])("a restore with holdsUpgrade=%s keeps unfinished jobs", async (holdsUpgrade) => {
  const store = new MemoryStore()
  await using source = await startNode(store)
  await source.write(await createTopic(source.peer, "jobs", KEEP), "a", { timestamp: Date.now() })
  await createTopic(source.peer, "pings", EXPIRE)
  await source.sync()
  await source.stop()
  const settings = { archive: undefined, isArchiveOff: true, restore: { from: store.location }, holdsUpgrade }
  await using restored = await startNode(store, {}, newDisk(), settings)
  const image = Context.get(restored.services, MetadataStore).image()
  expect(["jobs", "pings"].map((name) => Object.fromEntries(image.topic(name)!.configs))).toEqual([KEEP, EXPIRE])
})
