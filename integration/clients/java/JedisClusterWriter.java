import java.time.Duration;
import java.util.Set;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;

/** Writes through Jedis's cluster client. */
public final class JedisClusterWriter {
    private JedisClusterWriter() {}

    /** Takes the address of the seed Service and the prefix of the keys. */
    public static void main(String[] arguments) throws Exception {
        var client = RedisClusterClient.builder()
            .nodes(Set.of(HostAndPort.from(arguments[0])))
            .clientConfig(JedisWriter.config().password(Writer.PASSWORD).connectionTimeoutMillis(1000).build())
            .topologyRefreshPeriod(Duration.ofSeconds(1))
            .build();
        Writer.writeForEver(arguments[1], key -> client.set(key, "x"));
    }
}
