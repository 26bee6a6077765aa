//! Q3, Q9 and Q18, with the hand-ordered joins of the YAML files in bench/tpch/queries.
//!
//! Dates are days since 1970, and decimals are scaled integers.

use std::cmp::Ordering;

use anyhow::Result;
use dbsp::utils::{Tup2, Tup3, Tup4, Tup5, Tup6};
use dbsp::{CmpFunc, DBData};
use serde::Deserialize;
use serde_json::json;
use time::Date;

use crate::tables::{Decimal, Indexed, Tables};
use crate::view::{View, materialize};

/// Declares the columns of a table that a query reads. The parser skips the others.
macro_rules! row {
    ($name:ident { $($column:ident: $kind:ty),+ $(,)? }) => {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct $name {
            $($column: $kind),+
        }
    };
}

/// Shipping priority.
pub fn q03(tables: &mut Tables) -> Result<Box<dyn View>> {
    const DAY: i64 = 9204; // 1995-03-15

    row! { Customer { c_custkey: i64, c_mktsegment: String } }
    row! { Order { o_orderkey: i64, o_custkey: i64, o_orderdate: i64, o_shippriority: i64 } }
    row! { Line { l_orderkey: i64, l_linenumber: i64, l_extendedprice: Decimal, l_discount: Decimal, l_shipdate: i64 } }

    let customers = tables.add("customer", |c: Customer| (c.c_custkey, c.c_mktsegment))?;
    let orders = tables.add("orders", |o: Order| (o.o_orderkey, Tup3(o.o_custkey, o.o_orderdate, o.o_shippriority)))?;
    let lines = tables.add("lineitem", |l: Line| {
        let columns = Tup3(l.l_extendedprice.hundredths(), l.l_discount.hundredths(), l.l_shipdate);
        (Tup2(l.l_orderkey, l.l_linenumber), columns)
    })?;

    let builders = customers.flat_map_index(|(&customer, segment)| (segment == "BUILDING").then_some((customer, ())));
    let placed = orders
        .flat_map_index(|(&order, &Tup3(customer, day, priority))| {
            (day < DAY).then_some((customer, Tup3(order, day, priority)))
        })
        .join_index(&builders, |_, &Tup3(order, day, priority), _| Some((order, Tup2(day, priority))));
    let unshipped = lines
        .flat_map_index(|(&Tup2(order, _), &Tup3(price, discount, shipped))| {
            (shipped > DAY).then_some((order, price * (100 - discount)))
        })
        .join_index(&placed, |&order, &revenue, &Tup2(day, priority)| Some((Tup3(order, day, priority), revenue)));
    let top = sum(&unshipped)
        .map_index(|(&Tup3(order, day, priority), &revenue)| ((), Tup4(-revenue, day, order, priority)))
        .topk_custom_order::<Ascending>(10);

    Ok(materialize(&top, |_, &Tup4(negated_revenue, day, order, priority)| {
        json!({
            "l_orderkey": order,
            "revenue": decimal(-negated_revenue, 4),
            "o_orderdate": date(day).to_string(),
            "o_shippriority": priority,
        })
    }))
}

/// Product type profit measure.
pub fn q09(tables: &mut Tables) -> Result<Box<dyn View>> {
    row! { Nation { n_nationkey: i64, n_name: String } }
    row! { Supplier { s_suppkey: i64, s_nationkey: i64 } }
    row! { Part { p_partkey: i64, p_name: String } }
    row! { Offer { ps_partkey: i64, ps_suppkey: i64, ps_supplycost: Decimal } }
    row! { Order { o_orderkey: i64, o_orderdate: i64 } }
    row! { Line {
        l_orderkey: i64, l_linenumber: i64, l_partkey: i64, l_suppkey: i64,
        l_quantity: Decimal, l_extendedprice: Decimal, l_discount: Decimal,
    } }

    let nations = tables.add("nation", |n: Nation| (n.n_nationkey, n.n_name))?;
    let suppliers = tables.add("supplier", |s: Supplier| (s.s_suppkey, s.s_nationkey))?;
    let parts = tables.add("part", |p: Part| (p.p_partkey, p.p_name))?;
    let offers = tables.add("partsupp", |o: Offer| (Tup2(o.ps_partkey, o.ps_suppkey), o.ps_supplycost.hundredths()))?;
    let orders = tables.add("orders", |o: Order| (o.o_orderkey, o.o_orderdate))?;
    let lines = tables.add("lineitem", |l: Line| {
        let columns = Tup5(
            l.l_partkey,
            l.l_suppkey,
            l.l_quantity.hundredths(),
            l.l_extendedprice.hundredths(),
            l.l_discount.hundredths(),
        );
        (Tup2(l.l_orderkey, l.l_linenumber), columns)
    })?;

    let green = parts.flat_map_index(|(&part, name)| name.contains("green").then_some((part, ())));
    let green_offers = offers
        .map_index(|(&Tup2(part, supplier), &cost)| (part, Tup2(supplier, cost)))
        .join_index(&green, |&part, &Tup2(supplier, cost), _| Some((supplier, Tup2(part, cost))))
        .join_index(&suppliers, |&supplier, &Tup2(part, cost), &nation| Some((nation, Tup3(part, supplier, cost))))
        .join_index(&nations, |_, &Tup3(part, supplier, cost), nation| {
            Some((Tup2(part, supplier), Tup2(nation.clone(), cost)))
        });
    let profits = lines
        .map_index(|(&Tup2(order, _), &Tup5(part, supplier, quantity, price, discount))| {
            (Tup2(part, supplier), Tup3(order, quantity, price * (100 - discount)))
        })
        .join_index(&green_offers, |_, &Tup3(order, quantity, revenue), Tup2(nation, cost)| {
            Some((order, Tup2(nation.clone(), revenue - *cost * quantity)))
        })
        .join_index(&orders, |_, Tup2(nation, profit), &day| {
            Some((Tup2(nation.clone(), i64::from(date(day).year())), *profit))
        });

    Ok(materialize(&sum(&profits), |Tup2(nation, year), &profit| {
        json!({
            "nation": nation,
            "o_year": year,
            "sum_profit": decimal(profit, 4),
        })
    }))
}

/// Large volume customer.
pub fn q18(tables: &mut Tables) -> Result<Box<dyn View>> {
    row! { Customer { c_custkey: i64, c_name: String } }
    row! { Order { o_orderkey: i64, o_custkey: i64, o_orderdate: i64, o_totalprice: Decimal } }
    row! { Line { l_orderkey: i64, l_linenumber: i64, l_quantity: Decimal } }

    let customers = tables.add("customer", |c: Customer| (c.c_custkey, c.c_name))?;
    let orders = tables
        .add("orders", |o: Order| (o.o_orderkey, Tup3(o.o_custkey, o.o_orderdate, o.o_totalprice.hundredths())))?;
    let lines = tables.add("lineitem", |l: Line| (Tup2(l.l_orderkey, l.l_linenumber), l.l_quantity.hundredths()))?;

    let quantities = lines.map_index(|(&Tup2(order, _), &quantity)| (order, quantity));
    let top = sum(&quantities)
        .filter(|(_, &quantity)| quantity > 300 * 100)
        .join_index(&orders, |&order, &quantity, &Tup3(customer, day, price)| {
            Some((customer, Tup4(price, day, order, quantity)))
        })
        .join_index(&customers, |&customer, &Tup4(price, day, order, quantity), name| {
            Some(((), Tup6(-price, day, order, quantity, customer, name.clone())))
        })
        .topk_custom_order::<Ascending>(100);

    Ok(materialize(&top, |_, Tup6(negated_price, day, order, quantity, customer, name)| {
        json!({
            "c_name": name,
            "c_custkey": customer,
            "o_orderkey": order,
            "o_orderdate": date(*day).to_string(),
            "o_totalprice": decimal(-*negated_price, 2),
            "quantity": decimal(*quantity, 2),
        })
    }))
}

/// Sums the values of each key. It also counts them, because dbsp drops a group whose aggregate is zero.
fn sum<K: DBData>(values: &Indexed<K, i64>) -> Indexed<K, i64> {
    values.aggregate_linear_postprocess(|&value| Tup2(value, 1_i64), |Tup2(total, _)| total)
}

/// The order for `topk_custom_order`, which is the top-K operator that dbsp has precompiled.
struct Ascending;

impl<T: Ord> CmpFunc<T> for Ascending {
    fn cmp(left: &T, right: &T) -> Ordering {
        left.cmp(right)
    }
}

fn date(days: i64) -> Date {
    const JULIAN_DAY_OF_1970: i32 = 2_440_588;
    Date::from_julian_day(JULIAN_DAY_OF_1970 + days as i32).expect("TPC-H's dates are in the 1990s")
}

fn decimal(scaled: i64, places: u32) -> String {
    format!("{scaled}e-{places}")
}
