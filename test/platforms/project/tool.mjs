/* The command of `chronik-effect run`. */
import { connectQueue } from "chronik-effect/queue"

const queue = await connectQueue({ brokers: [process.env.KAFKA_BROKERS] })
const { offset } = await queue.send("orders", {})
await queue.close()
console.log(JSON.stringify({ offset, words: process.argv.slice(2) }))
process.exitCode = 7
