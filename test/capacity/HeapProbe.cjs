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
