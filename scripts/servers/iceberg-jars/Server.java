import java.net.InetSocketAddress;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.CatalogUtil;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;

/** Serves Iceberg's own REST catalog on 127.0.0.1. The arguments are a directory and a port. */
class Server {
  public static void main(String[] args) throws Exception {
    var settings = Map.of(
        "type", "jdbc",
        "clients", "1",
        "jdbc.strict-mode", "true", // a table needs a namespace, as in other catalogs
        "uri", "jdbc:sqlite:" + args[0] + "/catalog.db",
        "warehouse", "file://" + args[0] + "/warehouse");
    var hadoop = new Configuration();
    hadoop.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem"); // no checksum files
    var catalog = CatalogUtil.buildIcebergCatalog("test", settings, hadoop);

    var handler = new ServletContextHandler();
    handler.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
    var server = new org.eclipse.jetty.server.Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[1])));
    server.setHandler(handler);
    server.start();
  }
}
