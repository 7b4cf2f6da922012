// Loaded into a node. It makes the node see the memory of a container, and prints the live heap on SIGUSR2.
const { getHeapStatistics, setFlagsFromString } = require("node:v8")
const { isMainThread } = require("node:worker_threads")

// Otherwise repeated collections free the code of the start, which hides a part of the growth.
setFlagsFromString("--no-flush-bytecode")
process.constrainedMemory = () => Number(process.env.TEST_MEMORY_MIB) * 2 ** 20

if (isMainThread) {
  process.on("SIGUSR2", () => {
    globalThis.gc()
    const { used_heap_size: heap, external_memory: external } = getHeapStatistics()
    console.error(`live heap ${heap} external ${external}.`)
  })
}

// Plants a kind of state that no estimate knows: each group of the bug "uncounted" holds about 100 kB more.
// Small objects fill the heap's pages. Two large ones leave a third of a page unused.
const doubles = (length) => new Array(length).fill(0.5)
const { set } = Map.prototype
Map.prototype.set = function (key, value) {
  if (value?.offsets !== undefined && typeof key === "string" && key.startsWith("bug-uncounted"))
    value.ballast = key.includes("large") ? doubles(11_000) : Array.from({ length: 10 }, () => doubles(1_250))
  return set.call(this, key, value)
}
