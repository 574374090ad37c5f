/* The panel of one machine. */

function listMachineFacts({addr, roles, words, gone, boot}) {
    return {Address: addr, Roles: roles.join(", "), State: words.join(", "), Services: gone?.services.join(", "),
        [gone?.stopped ? "Shut down" : "Failed"]: gone && formatTime(gone.time_ms), Started: boot && formatTime(1000 * boot)};
}

function showMachinePanel() {
    const called = view.member;
    $("member").hidden = !called || !sources.members.updatedAt;
    if ($("member").hidden) return;
    const member = findMachine(called);
    const all = sorted(instancesOn(member?.name ?? called), one => `${rank(one.state)} ${one.service}`);
    const shown = {facts: member && listMachineFacts(member), instances: all.slice(0, INSTANCES), omitted: all.length - INSTANCES,
        needsDoctor: member && member.mark !== "ok" && !member.gone};
    fill($("member"), [shown], () => called, () => make("div"), row => row.replaceChildren(
        make("div", {class: "title"}, make("h3", {id: "member-name"}, name(called)), link("find", called, "Show events"),
            make("button", {type: "button", onclick: () => navigate({member: ""})}, "Close")),
        member ? makeFacts(shown.facts) : make("p", {class: "soft"}, all.length ? "The host is not a member." : "Machine not found."),
        make("ul", {class: "instances"}, ...shown.instances.map(one => makeInstanceRow(one, "service")), ...makeOmittedRows(shown.omitted)),
        ...shown.needsDoctor ? [command("hivemind doctor", member.name)] : []));
}
