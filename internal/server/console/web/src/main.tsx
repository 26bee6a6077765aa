import "./styles/index.css";
import { render } from "preact";
import { followSignOuts } from "./api/credentials";
import { App } from "./shell/App";

followSignOuts();
render(<App />, document.body.appendChild(document.createElement("div")));
