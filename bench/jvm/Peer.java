import com.zaxxer.hikari.HikariDataSource;
import java.io.FileInputStream;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.jdbc.JdbcLockProvider;
import org.redisson.Redisson;
import org.redisson.config.Config;

/**
 * Drives a lock library as an application would: the job is code inside this JVM.
 *
 * <pre>
 * Peer LIBRARY URL TTL-MS once                          locks and unlocks
 * Peer LIBRARY URL TTL-MS hold ... FIFO                 locks, prints its pid, and waits for input on FIFO
 * Peer LIBRARY URL TTL-MS time RUNS HANDOVERS THREADS   prints the nanoseconds of a run, a handover and a queue
 * </pre>
 */
public final class Peer {
    interface Lock {
        /** Waits for the lock. Closing the result unlocks it. */
        AutoCloseable take() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.exit(1);
        });
        boolean redisson = args[0].equals("redisson");
        long ttl = Long.parseLong(args[2]);
        Lock lock = redisson ? redisson(args[1], ttl) : shedlock(args[1], ttl);
        switch (args[3]) {
            case "once" -> run(lock);
            case "hold" -> {
                try (var held = lock.take(); var gate = new FileInputStream(args[args.length - 1])) {
                    System.out.print(ProcessHandle.current().pid() + "\n");
                    gate.read();
                }
            }
            case "time" -> {
                System.out.println(median(Integer.parseInt(args[4]), () -> run(lock)));
                if (redisson) {
                    System.out.println(median(Integer.parseInt(args[5]), () -> handover(lock)));
                    System.out.println(queue(lock, Integer.parseInt(args[6])));
                }
            }
            default -> throw new IllegalArgumentException(args[3]);
        }
        Runtime.getRuntime().halt(0);
    }

    /** Locks without a lease time, so that Redisson's watchdog renews the lock. */
    static Lock redisson(String url, long ttl) {
        var config = new Config().setLockWatchdogTimeout(ttl);
        config.useSingleServer().setAddress(url).setConnectionMinimumIdleSize(1);
        var lock = Redisson.create(config).getLock("key");
        return () -> {
            lock.lock();
            return lock::unlock;
        };
    }

    /** ShedLock cannot wait, so this asks again as a scheduler would. That waiting is never timed. */
    static Lock shedlock(String url, long ttl) {
        var pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        pool.setMaximumPoolSize(1);
        var provider = new JdbcLockProvider(pool);
        return () -> {
            for (;; Thread.sleep(500)) {
                var held = provider.lock(new LockConfiguration(Instant.now(), "key", Duration.ofMillis(ttl), Duration.ZERO));
                if (held.isPresent()) {
                    return held.get()::unlock;
                }
            }
        };
    }

    static long run(Lock lock) throws Exception {
        long began = System.nanoTime();
        lock.take().close();
        return System.nanoTime() - began;
    }

    static long handover(Lock lock) throws Exception {
        var first = lock.take();
        var started = Executors.newSingleThreadExecutor().submit(() -> {
            try (var second = lock.take()) {
                return System.nanoTime();
            }
        });
        Thread.sleep(250);
        long began = System.nanoTime();
        first.close();
        return started.get() - began;
    }

    static long queue(Lock lock, int threads) throws Exception {
        Callable<Long> job = () -> run(lock);
        long began = System.nanoTime();
        for (var result : Executors.newFixedThreadPool(threads).invokeAll(Collections.nCopies(threads, job))) {
            result.get();
        }
        return System.nanoTime() - began;
    }

    static long median(int n, Callable<Long> sample) throws Exception {
        long[] all = new long[n];
        for (int i = 0; i < n; i++) {
            Thread.sleep(1); // ShedLock refuses a lock within the millisecond of its release
            all[i] = sample.call();
        }
        Arrays.sort(all);
        return all[n / 2];
    }
}
