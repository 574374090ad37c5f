/* The table of virtual IPs. */

function makeVipCells({address, service, isListed, host}) {
    return [make("th", {scope: "row", class: "address"}, name(address)),
        make("td", {}, isListed ? link("service", service) : name(service)),
        make("td", {}, ...host ? [mark("ok"), link("member", host)] : markedText("bad", "no holder"))];
}

function showVips() {
    const rows = sources.vips.value.map(one => ({...one, isListed: catalog.services.has(one.service.toLowerCase())}));
    showTable("vips", sorted(rows, one => `${one.host ? 1 : 0} ${one.address}`),
        {keyOf: one => one.address, textOf: one => joinWords([one.address, one.service, one.host]), makeCells: makeVipCells});
}
