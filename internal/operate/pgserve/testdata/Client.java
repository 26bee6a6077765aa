import java.sql.*;

/** Prints what the JDBC driver reads. The arguments are a URL, a user and a password. */
public class Client {
  public static void main(String[] args) throws SQLException {
    try (Connection db = DriverManager.getConnection(args[0], args[1], args[2])) {
      DatabaseMetaData meta = db.getMetaData();
      print(meta.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME", "TABLE_TYPE");
      print(meta.getColumns(null, "public", "orders", "%"), "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "DECIMAL_DIGITS", "NULLABLE");
      print(meta.getPrimaryKeys(null, "public", "orders"), "COLUMN_NAME", "KEY_SEQ", "PK_NAME");
      print(meta.getIndexInfo(null, "public", "orders", false, true), "INDEX_NAME", "COLUMN_NAME", "ASC_OR_DESC");
      System.out.println(meta.getSQLKeywords().contains("abort") + " " + db.getSchema() + " " + db.isValid(60));
      db.setAutoCommit(false);
      db.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
      PreparedStatement query = db.prepareStatement("SELECT * FROM orders WHERE customer = ? AND at > ? AND id < ? ORDER BY id");
      query.setFetchSize(2);
      for (int i = 0; i < 7; i++) { // the driver changes to a named statement and to binary values
        query.setString(1, "c1");
        query.setTimestamp(2, new Timestamp(0));
        query.setLong(3, 8);
        print(query.executeQuery(), "id", "amount", "at", "tags", "mood");
      }
      db.commit();
    }
  }

  static void print(ResultSet rows, String... columns) throws SQLException {
    while (rows.next()) {
      for (String column : columns) System.out.print(rows.getObject(column) + " ");
      System.out.println();
    }
  }
}
