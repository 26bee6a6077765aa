import "./client.test";
import "./health.test";
import "./sql.test";
import "./usage.test";
import "./values.test";
import "./browser.test";
import "./browser-sql.test";
import "./browser-waits.test";
