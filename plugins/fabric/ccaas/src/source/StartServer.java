import io.github.classgraph.ClassGraph;
import io.github.classgraph.ClassInfoList;
import io.github.classgraph.ScanResult;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.jar.JarFile;
import java.util.jar.Manifest;
import org.hyperledger.fabric.contract.ContractRouter;
import org.hyperledger.fabric.metrics.Metrics;
import org.hyperledger.fabric.shim.ChaincodeBase;
import org.hyperledger.fabric.shim.ChaincodeServerProperties;
import org.hyperledger.fabric.shim.NettyChaincodeServer;
import org.hyperledger.fabric.traces.Traces;

/** Serves the chaincode in a JAR at the address that peers dial. The usual main classes dial a peer, or need client certificates. */
public final class StartServer {
    public static void main(String[] arguments) throws Exception {
        serveDownloads(System.getenv("CHAIN_DOWNLOADS"));
        Class<?> main = mainClass(arguments[0]);
        if (main == ContractRouter.class) {
            ContractRouter router = new ContractRouter(new String[0]);
            router.startRouterWithChaincodeServer(new NettyChaincodeServer(router, settings()));
        } else if (ChaincodeBase.class.isAssignableFrom(main)) {
            ChaincodeBase chaincode = (ChaincodeBase) main.getDeclaredConstructor().newInstance();
            chaincode.processEnvironmentOptions();
            Metrics.initialize(chaincode.getChaincodeConfig());
            Traces.initialize(chaincode.getChaincodeConfig());
            new NettyChaincodeServer(chaincode, settings()).start();
        } else {
            // The chaincode starts its own server.
            main.getMethod("main", String[].class).invoke(null, (Object) new String[0]);
        }
    }

    /** Sends the build's downloads to each client, so that the build of the next version need not download them again. */
    private static void serveDownloads(String address) throws IOException {
        if (address == null) {
            return;
        }
        ServerSocket server = new ServerSocket(Integer.parseInt(address.substring(address.indexOf(':') + 1)));
        Thread thread = new Thread(() -> {
            while (true) {
                try (Socket client = server.accept()) {
                    Files.copy(Paths.get("/build/downloads.tar"), client.getOutputStream());
                } catch (IOException error) {
                    // The client then uses its repositories.
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    private static Class<?> mainClass(String path) throws Exception {
        try (JarFile jar = new JarFile(path)) {
            Manifest manifest = jar.getManifest();
            String name = manifest == null ? null : manifest.getMainAttributes().getValue("Main-Class");
            return name == null ? findMainClass() : Class.forName(name);
        }
    }

    /** Returns the contract router if the chaincode has a contract, or else its only subclass of ChaincodeBase. */
    private static Class<?> findMainClass() throws Exception {
        ClassGraph graph = new ClassGraph().enableClassInfo().enableAnnotationInfo();
        try (ScanResult classes = graph.scan()) {
            ClassInfoList contracts = classes.getClassesWithAnnotation("org.hyperledger.fabric.contract.annotation.Contract");
            if (!contracts.filter(found -> !found.getName().startsWith("org.hyperledger.fabric.contract.")).isEmpty()) {
                return ContractRouter.class;
            }
            ClassInfoList chaincodes = classes.getSubclasses(ChaincodeBase.class.getName())
                    .filter(found -> !found.isAbstract() && !found.getName().equals(ContractRouter.class.getName()));
            if (chaincodes.size() != 1) {
                System.err.println("found no @Contract and " + chaincodes.size() + " subclasses of ChaincodeBase; set the JAR's Main-Class");
                System.exit(1);
            }
            return Class.forName(chaincodes.get(0).getName());
        }
    }

    private static ChaincodeServerProperties settings() {
        String address = System.getenv("CHAINCODE_SERVER_ADDRESS");
        int port = Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
        ChaincodeServerProperties settings = new ChaincodeServerProperties();
        settings.setServerAddress(new InetSocketAddress(port));
        String key = System.getenv("CHAINCODE_TLS_KEY");
        if (key != null) {
            settings.setTlsEnabled(true);
            settings.setKeyFile(key);
            settings.setKeyCertChainFile(System.getenv("CHAINCODE_TLS_CERT"));
        }
        return settings;
    }
}
