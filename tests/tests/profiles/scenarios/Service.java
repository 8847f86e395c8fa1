// A Java service that develops a fault on request: GET /load, /deadlock, /leak-memory, /leak-files or /repair.
// It serves Micrometer's metrics at /metrics. The argument is its port.

import com.sun.net.httpserver.HttpServer;
import io.micrometer.core.instrument.binder.jvm.*;
import io.micrometer.core.instrument.binder.system.*;
import io.micrometer.prometheusmetrics.*;
import java.io.*;
import java.net.InetSocketAddress;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.*;

public class Service {
    /** Above the profile's limits, but low enough for the exporters to respond. */
    static final double LEAKED_SHARE = 0.96;

    static final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    static final ExecutorService threads = Executors.newCachedThreadPool();
    static final List<Future<?>> deadlocked = new ArrayList<>();
    static final List<byte[]> memory = new ArrayList<>();
    static final List<Closeable> files = new ArrayList<>();

    public static void main(String[] arguments) throws IOException {
        new JvmMemoryMetrics().bindTo(registry);
        new JvmGcMetrics().bindTo(registry);
        new JvmThreadMetrics().bindTo(registry);
        new JvmThreadDeadlockMetrics().bindTo(registry);
        new FileDescriptorMetrics().bindTo(registry);
        new ProcessorMetrics().bindTo(registry);

        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])), 0);
        server.createContext("/", exchange -> {
            run(exchange.getRequestURI().getPath());
            exchange.getResponseHeaders().add("Content-Type", "text/plain; version=0.0.4");
            exchange.sendResponseHeaders(200, 0);
            registry.scrape(exchange.getResponseBody());
            exchange.close();
        });
        server.start();
    }

    static void run(String path) throws IOException {
        switch (path) {
            case "/metrics" -> {}
            case "/load" -> threads.submit(Service::allocate);
            case "/deadlock" -> deadlock();
            case "/leak-memory" -> leakMemory();
            case "/leak-files" -> leakFiles();
            case "/repair" -> repair();
            default -> throw new IllegalArgumentException(path);
        }
    }

    /** Allocates 10 MB per second, of which the last 1 MB stays in use. */
    static Void allocate() throws InterruptedException {
        var recent = new byte[10][];
        for (int i = 0; ; i++) {
            recent[i % recent.length] = new byte[100_000];
            Thread.sleep(10);
        }
    }

    static void deadlock() {
        var first = new ReentrantLock();
        var second = new ReentrantLock();
        var bothLocked = new CyclicBarrier(2);
        deadlocked.add(threads.submit(() -> lockInOrder(first, second, bothLocked)));
        deadlocked.add(threads.submit(() -> lockInOrder(second, first, bothLocked)));
    }

    static Void lockInOrder(Lock first, Lock second, CyclicBarrier bothLocked) throws Exception {
        first.lock();
        bothLocked.await();
        second.lockInterruptibly();
        return null;
    }

    static void leakMemory() {
        System.gc();
        var used = registry.get("jvm.memory.used").tag("id", "Tenured Gen").gauge().value();
        var missing = LEAKED_SHARE * gauge("jvm.gc.max.data.size") - used;
        memory.add(new byte[(int) missing]);
        System.gc();
    }

    static void leakFiles() throws IOException {
        while (gauge("process.files.open") < LEAKED_SHARE * gauge("process.files.max")) {
            files.add(new FileInputStream("/dev/null"));
        }
    }

    static void repair() throws IOException {
        deadlocked.forEach(task -> task.cancel(true));
        for (var file : files) file.close();
        memory.clear();
        System.gc();
    }

    static double gauge(String name) {
        return registry.get(name).gauge().value();
    }
}
