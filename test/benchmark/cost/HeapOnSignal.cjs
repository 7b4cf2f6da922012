/** Is preloaded into a node. SIGUSR2 writes the bytes allocated so far to a file in the working directory. */
const { writeFileSync } = require("node:fs")
const v8 = require("node:v8")

// A node calls this after each collection. V8 then counts the unused rest of a page as allocated.
v8.getHeapSpaceStatistics = () => []

process.on("SIGUSR2", () => writeFileSync(`heap.${process.pid}`, `${v8.getHeapStatistics().total_allocated_bytes}`))
