// Shows one phone for each user.

import { Phone } from "./phone.js";

const settings = await (await fetch("settings")).json();

for (const user of settings.users) {
  const form = document.querySelector("template").content.firstElementChild.cloneNode(true);
  document.querySelector("main").append(form);
  const { number, call, answer, end, mute } = form.elements;
  form.ariaLabel = form.querySelector("h2").textContent = user;
  const phone = new Phone(user, settings, form.querySelector("audio"), (text) => {
    form.querySelector("p").textContent = text;
    call.disabled = Boolean(phone.dialog);
    answer.disabled = !phone.dialog?.ringing;
    end.disabled = !phone.dialog;
  });
  for (const key of "123456789*0#") {
    const button = { type: "button", textContent: key, onclick: () => phone.press(key) };
    mute.parentElement.before(Object.assign(document.createElement("button"), button));
  }
  form.onsubmit = (event) => {
    event.preventDefault();
    phone.inTurn(() => phone.call(number.value.trim()));
  };
  answer.onclick = () => phone.inTurn(() => phone.answer());
  end.onclick = () => phone.hangUp();
  mute.onchange = () => phone.mute(mute.checked);
  addEventListener("pagehide", () => phone.hangUp());
}
