import "./styles/index.css";
import { render } from "preact";
import { followSignOuts, followTokenLinks } from "./api/credentials";
import { App } from "./shell/App";

followSignOuts();
followTokenLinks();
render(<App />, document.body.appendChild(document.createElement("div")));
