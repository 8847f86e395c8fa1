import { createRoot } from "react-dom/client";
import { App } from "./frame/App";
import "./styles/base.css";
import "./styles/frame.css";
import "./styles/parts.css";
import "./styles/pages.css";

const place = document.getElementById("app");
if (place) createRoot(place).render(<App />);
