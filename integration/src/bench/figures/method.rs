//! How each table is measured. The page gets this text together with the figures, so the two cannot diverge.

use super::Subject;

const LOST_NODE: &str = "The master's node is partitioned until every client works again, or for 20 s. The deployments are those of \
    the failover table. All libraries run at once, in a pod on another node, and retry after an error. Writers pause for 20 ms. A \
    producer that is connected to every server feeds the subscribers and workers at the same rate, and *Promotion* is the time until \
    a new master accepts its write. Cells are the longest time without a success.\n\n\
    Clients of a Pipeline use its Service. A time in a column's title is its `downAfterMilliseconds`. For *Sentinel, one address*, \
    the benchmark points a Service at the new master right after the promotion. A cell without a maximum has one sample, or a median \
    beyond the limit. With the [guide's settings](clients.md#lost-nodes), only redis-py is measured as a Sentinel client.";

#[expect(clippy::too_many_lines, reason = "one text per table")]
pub(super) const fn of(subject: Subject) -> &'static str {
    match subject {
        Subject::Idle => "CPU time is that of each process's main thread.",
        Subject::IdlePods => {
            "Each pod's cgroup over the same 30 s, with default settings, including probes and the operator's polls."
        }
        Subject::Clients => {
            "All libraries write at once, every 10 ms, with the [guide's settings](clients.md). Cells are gaps. *Errors* are \
             the writes that raised one in the application, summed for each event."
        }
        Subject::Tls => {
            "Gaps are redis-py's. Throughput is that of 50 `redis-benchmark` connections in the master's pod. A full sync copies \
             200 MB, and is timed from the replica's log. *Unprotected* declines all [defaults](defaults.md). The other columns differ \
             from the default only as their titles state."
        }
        Subject::Load => {
            "A Pipeline holds 2 GB, and sets only a memory limit of 5.5 GB. One Sentinel client follows `+switch-master`, and \
             overwrites incompressible 1 KB values, targeting 10,000 a second in batches of 5 ms. The gap is the longest wait that \
             included a reconnect, and losses count in whole batches. The group is in sync when both replicas are within 5 MB of \
             the master. That and each container's anonymous memory are sampled every 0.5 s. Each row has up to three samples."
        }
        Subject::Capacity => {
            "Default groups of Redis 7.2, with their AOF but no password, are filled to 95% of `maxmemory` with incompressible values. \
             *Data* is the master's used memory without replication buffers. *Twice the limit* holds the same keys. The operator, \
             Duke, agent and mover of 466ab30d are not optimised. One client overwrites all keys evenly in batches of 5 ms, targeting \
             10,000 a second. Three pods then go through a replica's replacement with its PVC, two AOF rewrites and a backup. *Writes \
             per second* count only the time in which a server is forked, to about 0.2 s. *Slowest write* is the longest time without \
             an acknowledged batch in the whole event. These rows have up to three samples. The steady runs target 5,000 a second, \
             and their cache has three pods without a PVC. *Delayed* adds up `duke_agent_writes_delayed_seconds_total` of all pods, \
             so delays that overlap count twice."
        }
        Subject::Creation => {
            "From the creation of a Pipeline until it is `Ready`, with its images on the nodes. The bare pods are six Redis \
             servers without an operator, probes or TLS. Three of them have a PVC if the Pipeline has PVCs."
        }
        Subject::OnePod => {
            "Both run the default Redis image with an AOF, on a volume that every node can mount at once. One client writes through \
             the Service every 5 ms, and reconnects after an error. Each crash is the first of its pod, so no back-off applies. Memory \
             is that of the pod's cgroup after the last event, with 5,000 keys. Rows have up to three samples."
        }
        Subject::Promotion => {
            "From the last write at a fenced source to the first through the standby's Service. \
             For shards, `readOnly` fences another ShardedPipeline, and the gap is that of the slowest shard."
        }
        Subject::Migration => {
            "`kubectl pipeline migrate` moves Redis 7.2 with incompressible 1 KB values into a group, and `--undo` moves it back. The \
             Sentinel source has three servers and three Sentinels. The times of the commands include the start of all pods, whose \
             images are on the nodes. redis-py on its default settings writes every 5 ms through the old Service. Rows have up to \
             three samples. The gap is mostly kube-proxy's, which applies at most one change a second."
        }
        Subject::ClusterClients => {
            "Gaps of cluster clients in pods, with the [guide's settings](sharding.md#connect). Each writes every 10 ms. \
             Resharding alternates between three shards and two. *Errors* are the writes that raised one in the application, \
             summed for each event."
        }
        Subject::Resharding => {
            "A scale-in from two idle shards to one, until the remaining replica has every key. The plain servers run on \
             loopback, move all slots at once, and do not wait for that replica before the cut-over."
        }
        Subject::Failover => {
            "Both sides run three Redis 7.2 pods with PVCs, `appendfsync everysec`, no RDB compression, and the same memory limit \
             and replication buffers. redis-py writes every 5 ms, with timeouts of 1 s, until both replicas are in sync again. \
             *Pipeline* and *Sentinel* are the gaps of its Sentinel client. *Its Service* is a second client of the Pipeline in the \
             same samples, and *Pipeline lost* covers both. There is no other load. A lost node is partitioned until the clients \
             write again, and each container kill is its pod's first, so it has no restart back-off. Samples are \
             Pipeline/Sentinel.\n\nThe Sentinel deployment is modelled on the common Helm charts, with sidecars, hostnames, quorum \
             2 and `min-replicas-to-write 1`. Its down-after time is 1 s; Bitnami's chart 23.1.1 defaults to 60 s, and redis-ha \
             4.39 to 10 s. A switchover and the `preStop` hook pause writes, run `SENTINEL FAILOVER`, and then demote the server \
             and disconnect its clients. The server is its container's only process, so both kills show the same samples. If it \
             restarts before Sentinel marks it down, it stays master, and accepts writes once it has loaded its AOF and a replica \
             has resynced."
        }
        Subject::LostNode => LOST_NODE,
        Subject::Routes => {
            "Gaps of two redis-py clients that write at once, every 5 ms. Each sample has a new group, and a fault stops after a \
             minute. The master's probes time out for 12 s, while both clients reconnect for every write. The script exhausts \
             the memory limit of each new master, and is retried every 2 s for 30 s."
        }
        Subject::Synchronous => {
            "Commands per second, their share of the direct figure, and a batch's latency. Three Redis 7.0 servers run on \
             loopback with 100-byte values. `WAIT 1` is a direct client that waits after each batch. The gate has no core of \
             its own."
        }
        Subject::Shards => {
            "Three shards of three Valkey 9.1 servers on loopback, beside a plain cluster. The client follows redirects at \
             once. Throughput is that of 48 connections, timed to 250 ms."
        }
        Subject::Backup => {
            "Seconds, for incompressible values of 1 KB in Redis 7.2. SeaweedFS serves S3 on the same cores. The full sync \
             and the restore each fill one server. Memory excludes the RDB checker. A row that takes over a minute has one \
             sample."
        }
        Subject::Fleet => {
            "One operator manages Pipelines with an empty spec on a real API server, with \
             [modelled pods](testing.md#fleet-benchmark). \
             Each column is one run. It polls them every 5 s at 200 Pipelines, and every 120 s at 2,000."
        }
        Subject::ShardFleet => {
            "One ShardedPipeline and as many Pipelines as it has shards, all without the defaults. Each column is one run."
        }
        Subject::Faults => {
            "Each run is eight seconds of kills, freezes and partitions against real processes, with three writers. Six runs \
             at a time saturate the cores. Duke and Sentinel get the same seeds, and the writers continue until the group \
             has settled. Duke can stop writes to fence a master or to wait for witnesses."
        }
        Subject::Standalone => "Time from the fault, on loopback with Redis 7.0.",
    }
}
