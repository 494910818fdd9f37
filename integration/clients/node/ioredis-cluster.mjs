// Writes through ioredis's cluster client. The address is that of the seed Service.
import { Cluster } from 'ioredis';
import { password, sentinels as seeds, tls, writeForEver } from './writer.mjs';

const redis = new Cluster(seeds, {
  slotsRefreshInterval: 1000,
  redisOptions: { password, connectTimeout: 1000, socketTimeout: 2000, ...(tls && { tls }) },
});
redis.on('error', (error) => console.error(`connection: ${error.message}`));

await writeForEver((key) => redis.set(key, 'x'));
