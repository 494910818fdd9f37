// A BullMQ worker (argument `worker`), or a producer of five jobs a second.

import { appendFileSync } from "node:fs";
import { argv, env } from "node:process";
import { setTimeout } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const address = { host: env.QUEUE_HOST, port: Number(env.QUEUE_PORT) };
const sentinel = { sentinels: [address], name: "mymaster" };
const connection = {
  ...(env.QUEUE_ROUTE === "sentinel" ? sentinel : address),
  db: Number(env.QUEUE_DATABASE),
};

/**
 * Appends a job number to a file that the test reads.
 * @param {string} name
 * @param {number} number
 * @returns {void}
 */
function record(name, number) {
  appendFileSync(`${env.QUEUE_RECORDS}/${name}`, `${number}\n`);
}

if (argv[2] === "worker") {
  new Worker("jobs", async (job) => record("completed", job.data.number), {
    connection,
  });
} else {
  const queue = new Queue("jobs", { connection });
  for (let number = 0; ; number += 1) {
    await queue.add("complete", { number }).then(
      () => record("accepted", number),
      (error) => console.error(`job ${number} was rejected: ${error}`),
    );
    await setTimeout(200);
  }
}
