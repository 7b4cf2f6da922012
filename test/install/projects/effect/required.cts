import queue = require("chronik-effect/queue")

export const rejection: queue.RejectJob = new queue.RejectJob("from CommonJS")
